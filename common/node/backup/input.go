package backup

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"io"
	"math"
	"os"
	"slices"
)

// An Input is a series of keys and values that has been checked from beginning to end.
type Input struct {
	Keys int // the number of lines that hold a key

	text   io.ReaderAt
	spool  *os.File // nil unless the input had to be copied
	limits Limits
}

// Check reads all of in, and returns an error unless all of it can be imported. If in can be read only once, as a pipe
// can, Check keeps a copy in a private temporary file. It calls progress with the number of keys so far.
func Check(in io.Reader, limits Limits, progress func(keys int)) (*Input, error) {
	input := &Input{limits: limits}
	if text, ok := rereadable(in); ok {
		input.text = text
	} else {
		spool, err := os.CreateTemp("", "kv-import-")
		if err != nil {
			return nil, fmt.Errorf("can't keep a copy of the input: %w", err)
		}
		os.Remove(spool.Name()) // so that even a crash leaves nothing behind; Windows only allows this in Close

		input.text = spool
		input.spool = spool
		in = io.TeeReader(in, spool)
	}

	if err := input.check(NewReader(in, limits), progress); err != nil {
		input.Close()
		return nil, err
	}
	return input, nil
}

// rereadable returns the rest of in, if it's a regular file.
func rereadable(in io.Reader) (io.ReaderAt, bool) {
	file, ok := in.(*os.File)
	if !ok {
		return nil, false
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}

	offset, err := file.Seek(0, io.SeekCurrent) // a shell may have read the beginning of standard input
	return io.NewSectionReader(file, offset, math.MaxInt64-offset), err == nil
}

func (in *Input) check(r *Reader, progress func(keys int)) error {
	isSorted := true
	for previous := ""; r.Next(); previous = r.pair.Key {
		isSorted = isSorted && previous < r.pair.Key
		progress(r.keys)
	}
	if err := r.Err(); err != nil {
		return err
	}

	in.Keys = r.keys
	if isSorted { // as every export is
		return nil
	}
	return in.checkRepeats(keysPerPass)
}

// keysPerPass bounds the memory that checkRepeats needs, to about 12 MB.
const keysPerPass = 500_000

// checkRepeats fails if a key has two different values. The keys are written concurrently, so either could win. Each
// pass over the input compares one share of the keys, by their hashes.
func (in *Input) checkRepeats(perPass int) error {
	type seen struct {
		key, value uint64
		line       int
	}
	seed := maphash.MakeSeed()
	passes := uint64(in.Keys/perPass + 1)
	share := make([]seen, 0, min(in.Keys, perPass+perPass/10))

	for pass := range passes {
		share = share[:0]
		r := in.reader()
		for r.Next() {
			if key := maphash.String(seed, r.pair.Key); key%passes == pass {
				share = append(share, seen{key: key, value: maphash.String(seed, r.pair.Value), line: r.number})
			}
		}
		if err := r.Err(); err != nil {
			return err
		}

		slices.SortFunc(share, func(a, b seen) int { return cmp.Or(cmp.Compare(a.key, b.key), a.line-b.line) })
		for i := 1; i < len(share); i++ {
			if a, b := share[i-1], share[i]; a.key == b.key && a.value != b.value {
				return fmt.Errorf("line %d: this key has a different value on line %d", b.line, a.line)
			}
		}
	}
	return nil
}

func (in *Input) reader() *Reader {
	return NewReader(io.NewSectionReader(in.text, 0, math.MaxInt64), in.limits)
}

// Each calls visit for every key, in the input's order. It's a [Source].
func (in *Input) Each(_ context.Context, visit func(Pair) error) error {
	r := in.reader()
	for r.Next() {
		if err := visit(r.pair); err != nil {
			return err
		}
	}

	if err := r.Err(); err != nil {
		return fmt.Errorf("the input has changed since it was checked: %w", err)
	}
	if r.keys != in.Keys {
		return fmt.Errorf("the input has changed since it was checked: it has %d keys instead of %d", r.keys, in.Keys)
	}
	return nil
}

// Close deletes the copy of the input, if there is one.
func (in *Input) Close() {
	if in.spool != nil {
		in.spool.Close()
		os.Remove(in.spool.Name())
	}
}

package files

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"runtime"
)

// An Extent says where a snapshot's data is in a log file.
type Extent struct {
	Offset, Size int64
	Checksum     string
}

// Measure returns the size and the Checksum of the text that write produces.
func Measure(write func(io.Writer) error) (size int64, checksum string, err error) {
	m := newMeter()
	err = write(m)
	return m.size, m.checksum(), err
}

// A meter is a writer that only keeps the size and the checksum of what it's given.
type meter struct {
	size int64
	crc  hash.Hash32
}

func newMeter() *meter { return &meter{crc: crc32.New(castagnoli)} }

func (m *meter) Write(text []byte) (int, error) {
	m.size += int64(len(text))
	return m.crc.Write(text)
}

func (m *meter) checksum() string { return formatChecksum(m.crc.Sum32()) }

// AppendSnapshot appends the data that write produces, without holding it all in memory, and then the record. size and
// checksum come from Measure. Once the draft has replaced the log, LogFile.Snapshot describes the data.
func (d *Draft) AppendSnapshot(size int64, checksum string, write func(io.Writer) error, record []byte) error {
	if err := d.checkRoom(size + int64(len(record))); err != nil {
		return d.discardAfter(err)
	}
	d.snapshot = Extent{Offset: d.size, Size: size, Checksum: checksum}

	w := bufio.NewWriterSize(d, GrowBy)
	written := newMeter()
	if err := write(io.MultiWriter(w, written)); err != nil {
		return d.discardAfter(err)
	}
	if written.size != size || written.checksum() != checksum { // a restart would refuse this file as damaged
		return d.discardAfter(errors.New("encoding the snapshot twice gave different bytes; does it iterate over a map?"))
	}

	w.Write(record) // if this fails, so does Flush
	return w.Flush()
}

// A SnapshotReader reads the data of a log's snapshot in chunks. It keeps working after the log has been replaced, and
// may be used by another goroutine than the log.
type SnapshotReader struct {
	file    File // nil once it's closed
	path    string
	advice  Advice
	extent  Extent
	data    io.ReaderAt
	preload bool // whether the data must move into memory, so that the file can be closed

	read *meter // of the data up to the end of the last chunk
	last []byte // the last chunk
}

// OpenSnapshot returns a reader for the data that l.Snapshot describes. It doesn't read anything yet.
func (l *LogFile) OpenSnapshot() (*SnapshotReader, error) {
	file, err := l.sys.Open(l.Path())
	if err != nil {
		return nil, err
	}

	return &SnapshotReader{
		file:    file,
		path:    l.Path(),
		advice:  l.advice,
		extent:  l.Snapshot,
		data:    io.NewSectionReader(file, l.Snapshot.Offset, l.Snapshot.Size),
		preload: runtime.GOOS == "windows", // where an open file can't be replaced
		read:    newMeter(),
	}, nil
}

// Size returns the length of the data in bytes.
func (r *SnapshotReader) Size() int { return int(r.extent.Size) }

// Chunk returns the data from start to end, which the caller must not change. Before it returns the last byte, it
// verifies the checksum of all the data, so whoever collects the chunks never completes a damaged snapshot.
func (r *SnapshotReader) Chunk(start, end int) ([]byte, error) {
	if isRepeat := int64(end) == r.read.size && end-start == len(r.last) && r.last != nil; isRepeat {
		return r.last, nil
	}

	chunk, err := r.readChunk(int64(start), int64(end))
	if err != nil {
		return nil, fmt.Errorf("%s: can't read its snapshot (%w); %s", r.path, err, r.advice.Lost)
	}
	if end == r.Size() && end > 0 && r.read.checksum() != r.extent.Checksum {
		return nil, fmt.Errorf("%s: its snapshot is damaged; %s", r.path, r.advice.Lost)
	}

	r.last = chunk
	return chunk, nil
}

// readChunk reads a chunk, and brings r.read up to its end.
func (r *SnapshotReader) readChunk(start, end int64) ([]byte, error) {
	if r.preload {
		if err := r.load(); err != nil {
			return nil, err
		}
	}

	// A chunk normally follows the last one. Otherwise, the checksum has to be brought to its start.
	if start < r.read.size {
		r.read = newMeter()
	}
	rest := io.NewSectionReader(r.data, r.read.size, end-r.read.size)
	if _, err := io.CopyN(r.read, rest, start-r.read.size); err != nil {
		return nil, err
	}

	chunk := make([]byte, end-start)
	if _, err := io.ReadFull(rest, chunk); err != nil {
		return nil, err
	}
	r.read.Write(chunk)
	return chunk, nil
}

// load reads all the data into memory, and closes the file.
func (r *SnapshotReader) load() error {
	all := make([]byte, r.extent.Size)
	if _, err := io.ReadFull(io.NewSectionReader(r.data, 0, r.extent.Size), all); err != nil {
		return err
	}

	r.data = bytes.NewReader(all)
	r.preload = false
	r.Close()
	return nil
}

// Close releases the file.
func (r *SnapshotReader) Close() {
	if r.file != nil {
		r.file.Close() // nothing was written, so an error doesn't matter
		r.file = nil
	}
}

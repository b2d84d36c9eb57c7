// Package memdisk provides an in-memory disk for tests, which loses unsynced data just as a real disk can in a power
// failure. Merely killing a process can't reveal a missing fsync, because the operating system keeps whatever the
// process wrote.
//
//	d := memdisk.New(seed)
//	d.Fault = memdisk.Nth(7, memdisk.ErrPowerFailure)
//	... run the program on d until the power fails during its 7th change ...
//	d.Restart(memdisk.Some)
//	... restart the program and check that everything it synced is still there ...
package memdisk

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"raftworkbook/common/node/files"
)

// An Op is an operation that can fail.
type Op string

const (
	Mkdir    Op = "mkdir"
	Lock     Op = "lock"
	Create   Op = "create"
	Open     Op = "open"
	Read     Op = "read"
	Write    Op = "write"
	Truncate Op = "truncate"
	Sync     Op = "sync"
	Rename   Op = "rename"
	Remove   Op = "remove"
	SyncDir  Op = "syncdir"
)

var (
	// ErrPowerFailure is returned by the operation during which the power fails, and by later operations until Restart.
	ErrPowerFailure = errors.New("power failure")
	// ErrLie makes a Sync return nil without having synced anything, as some drives do.
	ErrLie = errors.New("lie")
)

// changes are the operations whose effect a power failure can undo or tear.
var changes = []Op{Mkdir, Create, Write, Truncate, Sync, Rename, Remove, SyncDir}

// Nth returns a Fault that makes the nth matching operation fail with err. If ops is empty, every operation that
// modifies the disk matches.
func Nth(n int, err error, ops ...Op) func(Op, string) error {
	if len(ops) == 0 {
		ops = changes
	}

	return func(op Op, _ string) error {
		if slices.Contains(ops, op) {
			n--
			if n == 0 {
				return err
			}
		}
		return nil
	}
}

// A Keep specifies which unsynced changes survive a restart.
type Keep int

const (
	// Nothing discards all unsynced changes.
	Nothing Keep = iota
	// Some keeps a random subset of the unsynced changes, determined by the seed. Each file size and each sector ends
	// up in any state that it has passed through since the last fsync, and each directory change is kept or lost
	// independently.
	Some
	// All keeps every change, as if the power had failed just after the last one reached the disk.
	All
	// Memory simulates a process crash without a power failure. Unsynced changes remain visible, but are still not
	// durable.
	Memory
)

// A Disk is a files.System. Its root directory is both "." and "/".
type Disk struct {
	// Fault, if set, is called before each operation and can make it fail by returning an error. A failed write may be
	// partial. As on Linux, a failed Sync marks the data as clean: it can still be read, but a later Sync won't persist
	// it unless it is written again.
	Fault func(op Op, name string) error

	mu       sync.Mutex
	random   *rand.Rand
	root     *dir
	off      bool            // the power has failed
	restarts int             // incremented by Restart to invalidate open files and locks
	locked   map[string]bool // keyed by directory name
}

// New returns an empty disk.
func New(seed uint64) *Disk {
	return &Disk{random: rand.New(rand.NewPCG(seed, 0)), root: newDir(), locked: map[string]bool{}}
}

// Restart simulates the end of all processes and restores power if it had failed. It closes all files, releases all
// locks and clears Fault. keep determines which unsynced changes survive.
func (d *Disk) Restart(keep Keep) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.Fault = nil
	d.off = false
	d.restarts++
	clear(d.locked)

	if keep != Memory {
		d.root.restart(keep, d.random)
	}
}

// do performs an operation by calling run. If Fault injects an error other than a power failure, do instead calls
// failed, if it is not nil. h is the open file being operated on, if any.
func (d *Disk) do(op Op, name string, h *handle, run func() error, failed func()) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	err := d.checkUsable(h)
	if err == nil {
		err = d.attempt(op, name, run, failed)
	}
	if err == nil || errors.Is(err, ErrLie) {
		return nil
	}
	return &fs.PathError{Op: string(op), Path: name, Err: err}
}

// checkUsable returns an error if the power has failed or h is closed. h may be nil.
func (d *Disk) checkUsable(h *handle) error {
	if d.off {
		return ErrPowerFailure
	}
	if h != nil && h.isClosed() {
		return fs.ErrClosed
	}
	return nil
}

// attempt calls Fault, then performs or fails the operation accordingly. The caller holds mu.
func (d *Disk) attempt(op Op, name string, run func() error, failed func()) error {
	restarts := d.restarts
	err := d.callFault(op, name)

	switch {
	case d.off: // the power failed while Fault was running
		return ErrPowerFailure
	case d.restarts != restarts:
		return fs.ErrClosed
	case err == nil:
		return run()
	case errors.Is(err, ErrPowerFailure):
		d.off = true
		run() // the operation may have taken effect before the power failed
	case failed != nil:
		failed()
	}
	return err
}

// callFault calls Fault if it is set. It releases mu during the call, because some tests block inside Fault.
func (d *Disk) callFault(op Op, name string) error {
	fault := d.Fault
	if fault == nil {
		return nil
	}

	d.mu.Unlock()
	defer d.mu.Lock()
	return fault(op, name)
}

// SetFault sets Fault. It is safe to call while the disk is in use.
func (d *Disk) SetFault(f func(op Op, name string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Fault = f
}

// find returns the parent directory and the base name of a path.
func (d *Disk) find(name string) (in *dir, base string, err error) {
	name = filepath.Clean(name)
	in, err = d.findDir(filepath.Dir(name))
	return in, filepath.Base(name), err
}

func (d *Disk) findDir(name string) (*dir, error) {
	at := d.root
	for part := range strings.SplitSeq(filepath.Clean(name), string(filepath.Separator)) {
		// After Clean, ".." can only appear at the start of the path, where we treat it as the root.
		if part == "" || part == "." || part == ".." {
			continue
		}
		next, ok := at.now[part].(*dir)
		if !ok {
			return nil, fs.ErrNotExist
		}
		at = next
	}
	return at, nil
}

// IsDir reports whether a directory exists.
func (d *Disk) IsDir(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.isDir(name)
}

func (d *Disk) isDir(name string) bool {
	_, err := d.findDir(name)
	return err == nil
}

// IsSymlink always returns false, because a Disk has no symbolic links.
func (d *Disk) IsSymlink(string) bool { return false }

// Mkdir implements files.System, like the methods below.
func (d *Disk) Mkdir(name string) error {
	return d.do(Mkdir, name, nil, func() error {
		in, base, err := d.find(name)
		if err != nil {
			return err
		}
		if in.now[base] == nil && !d.isDir(name) {
			in.change(map[string]entry{base: newDir()})
		}
		return nil
	}, nil)
}

func (d *Disk) Lock(name string) (io.Closer, error) {
	l := &lock{disk: d, name: name}
	err := d.do(Lock, name, nil, func() error {
		if d.locked[name] {
			return errors.New("another process is using this directory; stop that process first")
		}
		d.locked[name] = true
		l.restarts = d.restarts
		return nil
	}, nil)
	if err != nil {
		return nil, err
	}
	return l, nil
}

type lock struct {
	disk     *Disk
	name     string
	restarts int // disk.restarts when the lock was acquired
	closed   bool
}

func (l *lock) Close() error {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	if !l.closed && l.restarts == l.disk.restarts {
		delete(l.disk.locked, l.name)
	}
	l.closed = true
	return nil
}

func (d *Disk) Create(name string) (files.File, error) { return d.open(Create, name) }

func (d *Disk) Open(name string) (files.File, error) { return d.open(Open, name) }

func (d *Disk) open(op Op, name string) (files.File, error) {
	h := &handle{disk: d, name: name}
	err := d.do(op, name, nil, func() error {
		in, base, err := d.find(name)
		if err != nil {
			return err
		}

		f, exists := in.now[base].(*file)
		switch {
		case d.isDir(name):
			return syscall.EISDIR
		case op == Create && exists:
			f.truncate(0)
		case op == Create:
			f = &file{}
			in.change(map[string]entry{base: f})
		case !exists:
			return fs.ErrNotExist
		}

		h.file = f
		h.restarts = d.restarts
		return nil
	}, nil)
	if err != nil {
		return nil, err
	}
	return h, nil
}

func (d *Disk) Rename(from, to string) error {
	return d.do(Rename, from, nil, func() error {
		in, base, err := d.find(from)
		if err != nil {
			return err
		}
		if in.now[base] == nil || filepath.Dir(from) != filepath.Dir(to) {
			return fs.ErrNotExist
		}
		in.change(map[string]entry{base: nil, filepath.Base(to): in.now[base]})
		return nil
	}, nil)
}

func (d *Disk) Remove(name string) error {
	return d.do(Remove, name, nil, func() error {
		in, base, err := d.find(name)
		if err != nil {
			return err
		}
		if in.now[base] == nil {
			return fs.ErrNotExist
		}
		in.change(map[string]entry{base: nil})
		return nil
	}, nil)
}

func (d *Disk) SyncDir(name string) error {
	return d.do(SyncDir, name, nil, func() error {
		at, err := d.findDir(name)
		if err == nil && !d.off {
			at.sync()
		}
		return err
	}, nil)
}

// A handle is an open file.
type handle struct {
	disk     *Disk
	name     string
	file     *file
	restarts int // disk.restarts when the file was opened
	closed   bool
}

// isClosed reports whether Close or a restart has closed the file. The caller holds the disk's mutex.
func (h *handle) isClosed() bool { return h.closed || h.restarts != h.disk.restarts }

func (h *handle) do(op Op, run, failed func()) error {
	return h.disk.do(op, h.name, h, func() error {
		run()
		return nil
	}, failed)
}

func (h *handle) ReadAt(p []byte, at int64) (n int, err error) {
	err = h.do(Read, func() { n = h.file.now.read(p, int(at)) }, nil)
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

func (h *handle) WriteAt(p []byte, at int64) (n int, err error) {
	writeAll := func() {
		n = len(p)
		h.file.write(p, int(at))
	}
	writePart := func() {
		n = h.disk.random.IntN(len(p) + 1)
		h.file.write(p[:n], int(at))
	}

	err = h.do(Write, writeAll, writePart)
	return n, err
}

func (h *handle) Truncate(size int64) error {
	return h.do(Truncate, func() { h.file.truncate(int(size)) }, nil)
}

func (h *handle) Sync() error {
	return h.do(Sync, func() {
		if !h.disk.off {
			h.file.sync()
		}
	}, h.file.forget)
}

// CheckName is not subject to fault injection.
func (h *handle) CheckName() error {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()

	in, base, err := h.disk.find(h.name)
	switch {
	case err != nil || in.now[base] == nil:
		err = fs.ErrNotExist
	case in.now[base] != entry(h.file):
		err = files.ErrReplaced
	}
	if err != nil {
		return &fs.PathError{Op: "stat", Path: h.name, Err: err}
	}
	return nil
}

// MakePrivate does nothing, because a Disk has only one user.
func (h *handle) MakePrivate() error { return nil }

// MayHaveOtherName returns false, because a Disk has no links.
func (h *handle) MayHaveOtherName() bool { return false }

func (h *handle) Close() error {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	if h.isClosed() {
		return &fs.PathError{Op: "close", Path: h.name, Err: fs.ErrClosed}
	}
	h.closed = true
	return nil
}

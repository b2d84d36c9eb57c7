// Package memdisk is a disk in memory for tests. It loses what a real disk may lose when the power fails. A test
// that only kills a process can't show that an fsync is missing, because the system keeps what the process wrote.
//
//	d := memdisk.New(seed)
//	d.Fault = memdisk.Nth(7, memdisk.ErrPowerFailure)
//	... the program works on d until the power fails in its 7th change ...
//	d.Restart(memdisk.Some)
//	... the program starts again: does it find all that it had fsynced?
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
	// ErrPowerFailure is the error of the operation during which the power fails, and of all later ones.
	ErrPowerFailure = errors.New("power failure")
	// ErrLie makes a Sync return nil without having synced anything, as some drives do.
	ErrLie = errors.New("lie")
)

// changes are the operations whose effect a power failure can undo or tear.
var changes = []Op{Mkdir, Create, Write, Truncate, Sync, Rename, Remove, SyncDir}

// Nth returns a Fault that fails the nth of the given operations with err. Without ops it counts all that
// change something.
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

// A Keep says which unsynced changes survive a restart.
type Keep int

const (
	// Nothing unsynced survives the power failure.
	Nothing Keep = iota
	// Some of it survives the power failure. The seed picks the size of each file and the content of each
	// sector from all that they have been since the last fsync, and some of the changes in each directory.
	Some
	// All of it survives, because the power failed just after the last change reached the disk.
	All
	// Memory survives, because only the processes ended. All changes are still there, and still unsynced.
	Memory
)

// A Disk is a files.System. Its root directory is both "." and "/".
type Disk struct {
	// Fault, if set, is called before each operation and returns the error with which that fails. A write that
	// fails may have written a part. A Sync that fails drops what it should have synced: that can be read, but
	// another Sync doesn't bring it to the disk, as on Linux. Only writing it again does.
	Fault func(op Op, name string) error

	mu       sync.Mutex
	random   *rand.Rand
	root     *dir
	off      bool            // the power has failed
	restarts int             // files and locks from before the last restart are closed
	locked   map[string]bool // by name
}

// New returns an empty disk.
func New(seed uint64) *Disk {
	return &Disk{random: rand.New(rand.NewPCG(seed, 0)), root: newDir(), locked: map[string]bool{}}
}

// Restart ends all processes, and the power failure if there was one. It closes all files, frees all locks and
// removes the Fault. keep says which unsynced changes survive.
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

// do runs an operation, unless the Fault fails it. Then it runs failed instead, if that isn't nil. h is the open
// file that the operation is on, or nil.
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

// checkUsable returns an error if the power has failed, or if there's a handle and it's closed.
func (d *Disk) checkUsable(h *handle) error {
	if d.off {
		return ErrPowerFailure
	}
	if h != nil && h.isClosed() {
		return fs.ErrClosed
	}
	return nil
}

// attempt asks the Fault about an operation, and acts on the answer. The caller holds mu.
func (d *Disk) attempt(op Op, name string, run func() error, failed func()) error {
	restarts := d.restarts
	err := d.callFault(op, name)

	switch {
	case d.off: // since the Fault was called
		return ErrPowerFailure
	case d.restarts != restarts:
		return fs.ErrClosed
	case err == nil:
		return run()
	case errors.Is(err, ErrPowerFailure):
		d.off = true
		run() // the operation may have got that far
	case failed != nil:
		failed()
	}
	return err
}

// callFault calls the Fault, if there's one. It unlocks mu meanwhile, because tests block in there.
func (d *Disk) callFault(op Op, name string) error {
	fault := d.Fault
	if fault == nil {
		return nil
	}

	d.mu.Unlock()
	defer d.mu.Lock()
	return fault(op, name)
}

// SetFault sets Fault while the disk is in use.
func (d *Disk) SetFault(f func(op Op, name string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Fault = f
}

// find returns the directory of name, and the last element of name.
func (d *Disk) find(name string) (in *dir, base string, err error) {
	name = filepath.Clean(name)
	in, err = d.findDir(filepath.Dir(name))
	return in, filepath.Base(name), err
}

func (d *Disk) findDir(name string) (*dir, error) {
	at := d.root
	for part := range strings.SplitSeq(filepath.Clean(name), string(filepath.Separator)) {
		if part == "" || part == "." || part == ".." { // after Clean, only the root can come before ".."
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
			return errors.New("another process uses this directory; stop that process first")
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
	restarts int // when it was taken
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
	restarts int // when it was opened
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

// CheckName can't fail by a Fault.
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

func (h *handle) Close() error {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	if h.isClosed() {
		return &fs.PathError{Op: "close", Path: h.name, Err: fs.ErrClosed}
	}
	h.closed = true
	return nil
}

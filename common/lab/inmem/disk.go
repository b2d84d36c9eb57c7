package inmem

import (
	"io"
	"io/fs"

	"raftworkbook/common/node/files"
)

// A disk gives a process access to the machine's disk until the process ends. Written data outlives the process,
// whether or not it was synced.
type disk struct{ *process }

// change runs a disk operation unless the process has ended. Holding the lock keeps the process from being killed
// partway through.
func (d disk) change(operation func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.isDead() {
		return fs.ErrClosed
	}
	return operation()
}

// hold is like change, but for an operation that opens a file or takes a lock. The result is closed when the process
// ends.
func hold[C io.Closer](d disk, open func(name string) (C, error), name string) (c C, err error) {
	err = d.change(func() error {
		c, err = open(name)
		if err == nil {
			d.open[c] = true
		}
		return err
	})
	return c, err
}

func (d disk) Lock(dir string) (io.Closer, error)     { return hold(d, d.machine.disk.Lock, dir) }
func (d disk) Create(name string) (files.File, error) { return hold(d, d.machine.disk.Create, name) }
func (d disk) Open(name string) (files.File, error)   { return hold(d, d.machine.disk.Open, name) }

func (d disk) IsSymlink(name string) bool { return d.machine.disk.IsSymlink(name) }

func (d disk) Mkdir(dir string) error {
	return d.change(func() error { return d.machine.disk.Mkdir(dir) })
}

func (d disk) Rename(from, to string) error {
	return d.change(func() error { return d.machine.disk.Rename(from, to) })
}

func (d disk) Remove(name string) error {
	return d.change(func() error { return d.machine.disk.Remove(name) })
}

func (d disk) SyncDir(dir string) error {
	return d.change(func() error { return d.machine.disk.SyncDir(dir) })
}

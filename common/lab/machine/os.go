package machine

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// OS is the machine that this program runs on. The stage's own program is the running one.
type OS struct{}

func (OS) Listen(network, addr string) (net.Listener, error) { return net.Listen(network, addr) }

func (OS) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, addr)
}

func (OS) TempDir() (string, error) {
	dir, err := os.MkdirTemp("", "raftworkbook-")
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// HasData ignores hidden files, such as .DS_Store.
func (OS) HasData(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return !errors.Is(err, os.ErrNotExist)
	}

	visible := func(e os.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }
	return slices.ContainsFunc(entries, visible)
}

func (OS) RemoveAll(dir string) error { return os.RemoveAll(dir) }

// ChildEnv is 1 in the environment of a process that OS has started.
const ChildEnv = "LAB_CHILD"

package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"raftworkbook/common/node/files"
)

// defaultData returns the data directory for a node that listens at addrs, and creates its parents. Only an experiment
// on one machine gets a default, because a node that starts in another working directory would have forgotten its log.
func defaultData(name string, addrs ...string) (string, error) {
	for _, addr := range addrs {
		host, _, _ := net.SplitHostPort(addr)
		if host != "localhost" && !net.ParseIP(host).IsLoopback() {
			return "", fmt.Errorf("%s needs a directory for its log, because %s isn't a loopback address", name, addr)
		}
	}

	parent := fmt.Sprintf(".data/stage%d", stage)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}

	// A power failure must not take the names of the new directories.
	var disk files.OS
	if err := errors.Join(disk.SyncDir("."), disk.SyncDir(".data")); err != nil {
		return "", err
	}
	return filepath.Join(parent, name), nil
}

// describeData returns the full path of a data directory, and says whether it's new or has a log.
func describeData(dir string) string {
	if full, err := filepath.Abs(dir); err == nil {
		dir = full
	}
	if _, err := os.Stat(filepath.Join(dir, "raft.log")); err != nil {
		return dir + " (new)"
	}
	return dir + " (from an earlier run)"
}

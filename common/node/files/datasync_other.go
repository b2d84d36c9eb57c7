//go:build !linux

package files

import "os"

// datasync syncs a file. On macOS, Sync also empties the cache of the drive (F_FULLFSYNC).
func datasync(f *os.File) error { return f.Sync() }

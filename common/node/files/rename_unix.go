//go:build unix

package files

import "os"

// rename doesn't wait until the file that it replaces is freed, which takes long for a large one. The system frees it
// when it's closed for the last time, and so we close it in the background.
func rename(from, to string) error {
	if replaced, err := os.Open(to); err == nil {
		defer func() { go replaced.Close() }()
	}
	return os.Rename(from, to)
}

package layout

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
)

// manifestFile lists the files that Write has put in a directory, so that the next Write can tell them from the
// reader's own, such as a Git repository or a CNAME file.
const manifestFile = ".written.json"

// A manifest maps the path of each file that we wrote to its checksum.
type manifest map[string]string

func checksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// Write writes the site to dir, in place of the site that it wrote there before. It never deletes or overwrites a file
// that someone else has added or edited. If the site needs such a file's name, it fails without changing anything.
func (s *Site) Write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir) // neither the manifest nor a symbolic link can lead us out of dir
	if err != nil {
		return err
	}
	defer root.Close()

	earlier, err := readManifest(root)
	if err != nil {
		return fmt.Errorf("can't tell which files are ours; move %s elsewhere, and try again: %w", dir, err)
	}

	written := manifest{}
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		written[name] = checksum(s.files[name])

		content, err := root.ReadFile(name)
		if err == nil && checksum(content) != earlier[name] {
			return fmt.Errorf("won't overwrite %s, which may contain your own work; move %s elsewhere, and try again",
				name, dir)
		}
	}

	// In this order, the manifest lists all of our files even if we stop halfway.
	if err := earlier.removeFiles(root); err != nil {
		return err
	}
	if err := written.save(root); err != nil {
		return err
	}
	for name, content := range s.files {
		if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
			return err
		}
		if err := root.WriteFile(name, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func readManifest(root *os.Root) (m manifest, err error) {
	text, err := root.ReadFile(manifestFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &m)
	return m, err
}

func (m manifest) save(root *os.Root) error {
	text, err := json.MarshalIndent(m, "", "\t")
	if err != nil {
		return err
	}
	return root.WriteFile(manifestFile, text, 0o644)
}

// removeFiles deletes the listed files that are still as we wrote them, and any directories that this leaves empty.
func (m manifest) removeFiles(root *os.Root) error {
	for name, sum := range m {
		content, err := root.ReadFile(name)
		if err != nil || checksum(content) != sum {
			continue
		}
		if err := root.Remove(name); err != nil {
			return err
		}

		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if info, err := root.Lstat(dir); err == nil && info.IsDir() { // not a link that the reader has made
				root.Remove(dir) // fails unless it's empty
			}
		}
	}
	return nil
}

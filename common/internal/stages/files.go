package stages

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// ReadFile reads a file. In a text file, it turns CR LF into LF and drops a byte order mark.
func ReadFile(name string) ([]byte, error) {
	content, err := os.ReadFile(name)
	if err != nil || isBinary(content) {
		return content, err
	}

	content = bytes.TrimPrefix(content, []byte("\uFEFF"))
	if bytes.Contains(content, crlf) {
		content = bytes.ReplaceAll(content, crlf, lf)
	}
	return content, nil
}

// WriteFile writes what ReadFile would return, and creates the directory. A text file that has CR LF keeps it.
func WriteFile(name string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}

	old, _ := os.ReadFile(name) // it needn't exist
	if bytes.Contains(old, crlf) && !isBinary(content) {
		content = bytes.ReplaceAll(content, lf, crlf)
	}
	return os.WriteFile(name, content, 0o644)
}

var (
	lf   = []byte("\n")
	crlf = []byte("\r\n")
)

func isBinary(content []byte) bool {
	return bytes.IndexByte(content, 0) >= 0
}

// List returns the files directly in dir whose names end in suffix, sorted and joined with dir. It omits leftovers.
// Use it instead of filepath.Glob, which takes brackets in dir for a pattern.
func List(dir, suffix string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	var files []string
	for _, entry := range entries {
		if entry.IsDir() || IsLeftover(entry.Name()) {
			continue
		}
		if strings.HasSuffix(entry.Name(), suffix) {
			files = append(files, filepath.Join(dir, entry.Name()))
		}
	}
	return files, nil
}

// ReadTree reads all files below dir as ReadFile does. The keys are paths from dir, such as "raft/log.go".
// It omits leftovers and compiled programs.
func ReadTree(dir string) (map[string][]byte, error) {
	files := map[string][]byte{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}

		ignored := IsLeftover(entry.Name())
		if ignored && entry.IsDir() {
			return fs.SkipDir
		}
		if ignored || !entry.Type().IsRegular() {
			return nil
		}

		content, err := ReadFile(filepath.Join(dir, path))
		if err != nil {
			return err
		}
		isProgram := filepath.Ext(path) == "" && isBinary(content)
		if !isProgram {
			files[path] = content
		}
		return nil
	})
	return files, err
}

// WriteTree writes files below dir as WriteFile does. The keys are paths from dir.
func WriteTree(dir string, files map[string][]byte) error {
	for path, content := range files {
		if err := WriteFile(filepath.Join(dir, path), content); err != nil {
			return err
		}
	}
	return nil
}

// IsLeftover reports whether a file or directory of this name isn't part of the workbook.
func IsLeftover(name string) bool {
	return leftover.MatchString(name)
}

var leftover = regexp.MustCompile(strings.Join([]string{
	`^[._]`,                             // Go ignores these too; they include Emacs's locks and macOS's ._ files
	`^#|~$|___jb_|\.(bak|swo|swp|tmp)$`, // editors
	`\.(orig|rej)$`,                     // merges and patches
	`\.(exe|out|prof|test)$`,            // Go's tools
	`:Zone\.Identifier$|^Thumbs\.db`,    // Windows
	`^(mine|node_modules|vendor)$`,      // the reader's code, and other people's
}, "|"))

// IsCode reports whether path, a key of ReadTree, is Go code that isn't a test.
func IsCode(path string) bool {
	return strings.HasSuffix(path, ".go") && !IsTest(path)
}

// IsTest reports whether path, a key of ReadTree, is a test or a test's data.
func IsTest(path string) bool {
	return strings.HasSuffix(path, "_test.go") || strings.Contains("/"+path, "/testdata/")
}

var punctuation = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)

// Anchor returns the anchor of a heading in a Markdown file, as forges name it.
func Anchor(heading string) string {
	words := punctuation.ReplaceAllString(strings.ToLower(heading), "")
	return strings.ReplaceAll(words, " ", "-")
}

// RealPath returns the absolute path of an existing file, without symbolic links.
func RealPath(name string) (string, error) {
	if !filepath.IsAbs(name) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		name = here + "/" + name // filepath.Abs would cancel ".." against a symbolic link
	}
	return filepath.EvalSymlinks(name)
}

// TempDir creates a temporary directory and returns its RealPath, whatever TMPDIR is. The caller removes it.
func TempDir() (string, error) {
	dir, err := os.MkdirTemp("", "workbook-")
	if err != nil {
		return "", err
	}
	return RealPath(dir)
}

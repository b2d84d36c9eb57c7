package stages

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"

	"raftworkbook/common/node/textfile"
)

// ReadFile reads a file. It decodes a text file with package textfile, and returns any other file unchanged.
func ReadFile(name string) ([]byte, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}

	if text := textfile.Decode(content); !isBinary(text) {
		return text, nil
	}
	return content, nil
}

// WriteFile is the counterpart of ReadFile. It creates the parent directory if needed, and preserves CR LF line endings
// if the existing file uses them.
func WriteFile(name string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}

	old, _ := os.ReadFile(name) // the file may not exist yet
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

// List returns the sorted paths of the files directly in dir whose names end in suffix, skipping leftovers (see
// [IsLeftover]). Use it instead of filepath.Glob, which would treat brackets in dir as a pattern.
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

// ReadTree reads all files under dir with [ReadFile], skipping leftovers and compiled binaries. The keys are paths
// relative to dir, such as "raft/log.go".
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

// WriteTree writes files under dir with [WriteFile]. The keys are paths relative to dir.
func WriteTree(dir string, files map[string][]byte) error {
	for path, content := range files {
		if err := WriteFile(filepath.Join(dir, path), content); err != nil {
			return err
		}
	}
	return nil
}

// IsLeftover reports whether name is a file or directory that isn't part of the workbook, such as an editor backup.
func IsLeftover(name string) bool {
	return leftover.MatchString(name)
}

var leftover = regexp.MustCompile(strings.Join([]string{
	`^[._]`,                             // Go ignores these too; they include Emacs's locks and macOS's ._ files
	`^#|~$|___jb_|\.(bak|swo|swp|tmp)$`, // editors' backup and swap files
	`\.(orig|rej)$`,                     // left behind by merges and patches
	`\.(exe|out|prof|test)$`,            // binaries and profiles from Go's tools
	`:Zone\.Identifier$|^Thumbs\.db`,    // Windows metadata
	`^(mine|node_modules|vendor)$`,      // the reader's code and third-party code
}, "|"))

// IsCode reports whether the slash-separated path is a non-test Go file.
func IsCode(path string) bool {
	return strings.HasSuffix(path, ".go") && !IsTest(path)
}

// IsTest reports whether the slash-separated path is a test file or test data.
func IsTest(path string) bool {
	return strings.HasSuffix(path, "_test.go") || strings.Contains("/"+path, "/testdata/")
}

var punctuation = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)

// Anchor returns the anchor that sites such as GitHub generate for a Markdown heading.
func Anchor(heading string) string {
	words := punctuation.ReplaceAllString(strings.ToLower(heading), "")
	return strings.ReplaceAll(words, " ", "-")
}

// RealPath returns the absolute path of an existing file, with symbolic links resolved.
func RealPath(name string) (string, error) {
	if !filepath.IsAbs(name) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		name = here + "/" + name // filepath.Abs would mishandle ".." after a symbolic link
	}
	return filepath.EvalSymlinks(name)
}

// TempDir creates a temporary directory and returns its [RealPath]. The caller must remove it.
//
// The tools run the programs that they build there, which some machines forbid in the system's temporary directory.
// Like the go command, TempDir therefore uses GOTMPDIR if it's set, either in the environment or with "go env -w".
func TempDir() (string, error) {
	parent := os.Getenv("GOTMPDIR")
	if parent == "" {
		parent = savedGOTMPDIR()
	}

	dir, err := os.MkdirTemp(parent, "workbook-")
	if err != nil {
		return "", err
	}
	return RealPath(dir)
}

// savedGOTMPDIR returns the value that "go env -w" has saved, or "".
var savedGOTMPDIR = sync.OnceValue(func() string {
	output, _ := exec.Command("go", "env", "GOTMPDIR").Output() // if go doesn't work, the next build will say why
	return strings.TrimRight(string(output), "\r\n")
})

// PagesDir holds the recordings and drawings that the tools save, relative to the workbook's root. It's inside the
// workbook because a sandboxed browser can't read the temporary directory. Git ignores it.
const PagesDir = ".watch"

// KeepPages moves the HTML pages that a failure report names from the temporary directory temp to [PagesDir], and
// returns the report with their new paths. A tool that deletes a test's temporary directory must first pass the report
// through KeepPages, before it shortens any line.
func KeepPages(root, temp, report string) string {
	pages, _ := List(temp, ".html") // without the directory, there's nothing to keep
	for _, page := range pages {
		content, err := os.ReadFile(page) // os.Rename can't move a file to another disk
		if err == nil && strings.Contains(report, page) {
			kind, _, _ := strings.Cut(filepath.Base(page), "-") // as in history-123456.html
			report = strings.ReplaceAll(report, page, SavePage(root, kind, content))
			os.Remove(page)
		}
	}
	return report
}

// maxPages is the number of pages after which SavePage reuses its names. "make learn" can report failures for hours.
const maxPages = 20

var pagesSaved atomic.Int64 // by this process

// SavePage writes a page to [PagesDir]. It returns the path to show in a report, or else an explanation, because a page
// that can't be saved must not hide the failure itself.
//
// The page is called KIND-COMMAND-N.html, where COMMAND is a checksum of this program's arguments, and N counts the
// pages that it has saved. A page therefore survives other commands, but repeating its own command replaces it.
func SavePage(root, kind string, content []byte) string {
	command := crc32.ChecksumIEEE([]byte(strings.Join(os.Args[1:], " ")))
	n := (pagesSaved.Add(1)-1)%maxPages + 1

	file := filepath.Join(root, PagesDir, fmt.Sprintf("%s-%08x-%d.html", kind, command, n))
	if err := WriteFile(file, content); err != nil {
		return fmt.Sprintf("(the page couldn't be saved: %v)", err)
	}
	return FromHere(file)
}

// FromHere makes an absolute path relative to the current directory, if possible. Such a path is short, and leaves out
// the directories above the workbook, whose names may need quoting.
func FromHere(file string) string {
	here, _ := RealPath(".") // on error, Rel fails too
	if relative, err := filepath.Rel(here, file); err == nil {
		return relative
	}
	return file
}

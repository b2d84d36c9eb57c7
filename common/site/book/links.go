package book

import (
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// sitePath strips the leading dot from a path, because some web hosts don't serve hidden directories.
func sitePath(file string) string {
	return strings.TrimPrefix(file, ".")
}

// pagePath returns the path on the site of a Markdown file's page.
func pagePath(file string) string {
	if path.Base(file) == "README.md" {
		file = path.Join(path.Dir(file), "index")
	}
	return sitePath(strings.TrimSuffix(file, ".md")) + ".html"
}

// changesFile returns the Markdown page that shows how a stage differs from the one before.
func changesFile(stage stages.Stage) string {
	return stage.Name + "/" + stages.ChangesPage
}

// sourcePath returns the path on the site of a source file's page.
func sourcePath(file string) string {
	return sitePath(file) + ".html"
}

// listingPath returns the path on the site of a directory's listing. The name index.html is reserved for its README.md.
func listingPath(dir string) string {
	return sitePath(path.Join(dir, "listing.html"))
}

// target returns the file or directory that a link points to, or "" for an external link. As on GitHub, a link to a
// directory resolves to its README.md if it has one.
func (b *builder) target(from *page, destination string) (file, anchor string, err error) {
	address, err := url.Parse(destination)
	if err != nil || address.IsAbs() {
		return "", "", err
	}
	if address.Path == "" {
		return from.file, address.Fragment, nil
	}

	file = path.Join(path.Dir(from.file), address.Path)
	for _, candidate := range []string{path.Join(file, "README.md"), file} {
		if _, err := os.Stat(b.onDisk(candidate)); err == nil && filepath.IsLocal(candidate) {
			return candidate, address.Fragment, nil
		}
	}
	return "", "", fmt.Errorf("the link %s is broken", destination)
}

// resolve translates a link's destination into a URL on the site and makes sure that the target is published.
func (b *builder) resolve(from *page, destination string) (string, error) {
	file, anchor, err := b.target(from, destination)
	if err != nil || file == "" {
		return destination, err
	}

	address := url.URL{Fragment: anchor}
	switch {
	case path.Ext(file) == ".md":
		address.Path = pagePath(file)
		err = b.checkHeading(file, anchor)
	case b.isDir(file):
		address.Path = listingPath(file)
		err = b.includeDir(file)
	case isPicture(file):
		address.Path, err = b.addPicture(file)
	default:
		address.Path = sourcePath(file)
		b.sources[file] = true
	}
	return "/" + address.String(), err
}

func (b *builder) checkHeading(file, anchor string) error {
	i := slices.IndexFunc(b.pages, func(p *page) bool { return p.file == file })
	isIt := func(h heading) bool { return h.Anchor == anchor }
	if anchor != "" && !slices.ContainsFunc(b.pages[i].Headings, isIt) {
		return fmt.Errorf("%s has no heading #%s", file, anchor)
	}
	return nil
}

func (b *builder) isDir(file string) bool {
	info, err := os.Stat(b.onDisk(file))
	return err == nil && info.IsDir()
}

func isPicture(file string) bool {
	return slices.Contains([]string{".png", ".svg"}, path.Ext(file))
}

// addPicture copies an image to the site and returns its path there.
func (b *builder) addPicture(file string) (string, error) {
	content, err := stages.ReadFile(b.onDisk(file))
	if err != nil {
		return "", err
	}

	b.site.Add(sitePath(file), content)
	return sitePath(file), nil
}

var (
	readCommand = regexp.MustCompile(`^make read PAGE=([\w./-]+)$`)
	diffCommand = regexp.MustCompile(`^make diff STAGE=([1-9])(?: PART=(?:(\d+)|required))?$`)
)

// linkFor returns a link to the site's equivalent of a "make read" or "make diff" command. For any other command, the
// link's Path is empty.
func (b *builder) linkFor(command string) (link, error) {
	if match := readCommand.FindStringSubmatch(command); match != nil {
		found, err := b.site.Find(match[1])
		title, _ := b.site.Title(found)
		return link{Path: found, Text: title}, err
	}
	if match := diffCommand.FindStringSubmatch(command); match != nil {
		return b.linkToChanges(match[1], match[2])
	}
	return link{}, nil
}

// linkToChanges returns a link to a numbered part of a stage's CHANGES.md, or to the whole page if part is empty.
func (b *builder) linkToChanges(number, part string) (link, error) {
	stage, err := b.site.Workbook.Stage(number)
	if err != nil {
		return link{}, err
	}
	i := slices.IndexFunc(b.pages, func(p *page) bool { return p.file == changesFile(stage) })
	if i < 0 {
		return link{}, fmt.Errorf("%s is missing; run make lint UPDATE=1", changesFile(stage))
	}

	p := b.pages[i]
	if part == "" {
		return link{Path: p.Path, Text: p.Title}, nil
	}
	for _, h := range p.Headings {
		if title, found := strings.CutPrefix(h.Text, part+". "); found {
			return link{Path: p.Path + "#" + h.Anchor, Text: title}, nil
		}
	}
	return link{}, fmt.Errorf("%s has no part %s", p.file, part)
}

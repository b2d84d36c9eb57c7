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

// sitePath drops the dot of a hidden directory, because some hosts don't serve those.
func sitePath(file string) string {
	return strings.TrimPrefix(file, ".")
}

// pagePath returns where the site has a Markdown file.
func pagePath(file string) string {
	if path.Base(file) == "README.md" {
		file = path.Join(path.Dir(file), "index")
	}
	return sitePath(strings.TrimSuffix(file, ".md")) + ".html"
}

var changesPage = regexp.MustCompile(`^stage(\d)-[^/]+/` + regexp.QuoteMeta(stages.ChangesPage) + `$`)

// changesPath returns the page that takes the place of a stage's CHANGES.md, or "" for any other file.
func changesPath(file string) string {
	if match := changesPage.FindStringSubmatch(file); match != nil {
		return path.Join("changes", match[1], "index.html")
	}
	return ""
}

// sourcePath returns where the site has the page of any other file.
func sourcePath(file string) string {
	return sitePath(file) + ".html"
}

// listingPath returns where the site lists a directory. Its index.html is kept for a README.md.
func listingPath(dir string) string {
	return sitePath(path.Join(dir, "listing.html"))
}

// target returns the file or directory to which a link on a page leads, or "" if it leaves the workbook. As on a
// forge, a directory stands for its README.md.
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
	return "", "", fmt.Errorf("the link %s leads nowhere", destination)
}

// resolve returns the address of a link on the site, and makes sure that there will be a page.
func (b *builder) resolve(from *page, destination string) (string, error) {
	file, anchor, err := b.target(from, destination)
	if err != nil || file == "" {
		return destination, err
	}

	address := url.URL{Fragment: anchor}
	switch {
	case changesPath(file) != "":
		address.Path = changesPath(file)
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

// addPicture copies a picture to the site, and returns its path there.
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
	diffCommand = regexp.MustCompile(`^make diff STAGE=([1-9])(?: PART=(\d+))?$`)
)

// pageOf returns the name of the page that has what a command shows, or "" if the site has no such page.
func pageOf(command string) string {
	if match := readCommand.FindStringSubmatch(command); match != nil {
		return match[1]
	}
	if match := diffCommand.FindStringSubmatch(command); match != nil {
		return path.Join("changes", match[1], match[2])
	}
	return ""
}

// linkTo returns a link to a page of any part of the site, with its title.
func (b *builder) linkTo(name string) (link, error) {
	found, err := b.site.Find(name)
	title, _ := b.site.Title(found)
	return link{Path: found, Text: title}, err
}

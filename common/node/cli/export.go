package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"raftworkbook/common/node/backup"
	"raftworkbook/common/node/files"
)

// maxExportTries bounds how often an export to a file starts, if its node keeps failing.
const maxExportTries = 3

// A Source is a cluster or a log that can be exported.
type Source interface {
	// Page returns the keys after the previous page, from the same moment. If previous is nil, it begins an export.
	Page(ctx context.Context, prefix string, previous *Page) (*Page, error)
	Close()
}

// A Page is a part of an export.
type Page struct {
	Header backup.Header // only the first page's is used
	Pairs  []backup.Pair // sorted by key
	More   bool          // if it's set, Pairs isn't empty
}

// LastKey returns the key that the next page must come after, or "" if p is nil.
func (p *Page) LastKey() string {
	if p == nil {
		return ""
	}
	return p.Pairs[len(p.Pairs)-1].Key
}

// An export is one run of the "export" command.
type export struct {
	*Client
	prefix    string
	overwrite bool

	source   Source
	progress *progress
	header   backup.Header
	keys     int // how many have been written
}

// Export runs the "export" command. It calls readLog if there is a -data flag, and otherwise connect.
func (c *Client) Export(connect func() Source, readLog func(path string) (Source, error)) (err error) {
	e := &export{Client: c, progress: c.newProgress()}
	c.Flags.StringVar(&e.prefix, "prefix", "", "export only the keys that start with this `text`")
	c.Flags.BoolVar(&e.overwrite, "overwrite", false,
		"replace FILE even if it isn't an earlier export of the same cluster and prefix")
	data := c.Flags.String("data", "", "read a stopped node's `directory`, or a copy of raft.log, instead of a cluster")
	c.timeoutIsPerRequest()
	if err := c.Parse(); err != nil {
		return err
	}
	name := c.fileArgument()
	switch {
	case len(c.Args) > 1:
		return c.Misused()
	case len(c.Args) == 1 && c.Args[0] == "": // usually an unset shell variable
		return Usagef("the file's name is empty; leave it out to write to standard output")
	case !utf8.ValidString(e.prefix):
		return Usagef("-prefix isn't valid UTF-8")
	case *data != "" && (isSameFile(name, *data) || isSameFile(name, files.LogPath(*data))):
		return Usagef("%s is the log itself; choose another file", name)
	}

	if *data != "" {
		if e.source, err = readLog(*data); err != nil {
			return err
		}
		c.Notef("This export comes from one node's log, so it may lack the latest writes, " +
			"and may include writes that were never committed.")
	} else {
		if err := c.chooseCluster(context.Background()); err != nil {
			return err
		}
		e.source = connect()
	}
	defer e.source.Close()

	if name == "" {
		return e.toStdout()
	}
	return e.toFile(name)
}

// toStdout doesn't catch signals, because there is nothing to clean up, and a full pipe could block it forever.
func (e *export) toStdout() error {
	out := e.Stdout
	if e.onTerminal() {
		out = terminalWriter{out}
		e.progress = &progress{} // the lines themselves show it
	}

	first, err := e.nextPage(context.Background(), nil)
	if err != nil {
		return err
	}
	if err := e.write(context.Background(), out, first); err != nil {
		return fmt.Errorf("the export is incomplete, so discard its output and run it again: %w", err)
	}
	return nil
}

// toFile starts over if the source fails on the way, because no other node can continue from the same moment.
func (e *export) toFile(name string) error {
	ctx, stop := e.UntilSignal()
	defer stop()

	for try := 1; ; try++ {
		err := e.tryFile(ctx, name)
		if err == nil {
			break
		}
		if _, broke := errors.AsType[brokenExport](err); !broke || try == maxExportTries || ctx.Err() != nil {
			return fmt.Errorf("%s wasn't written: %w", name, err)
		}
		e.Notef("starting over: %v", err)
	}

	numbers := struct {
		Keys int `json:"keys"`
		backup.Header
	}{e.keys, e.header}
	return e.report(numbers, fmt.Sprintf("exported %s of cluster %s", countKeys(e.keys), e.header.Cluster))
}

func (e *export) tryFile(ctx context.Context, name string) error {
	first, err := e.nextPage(ctx, nil)
	if err != nil {
		return err
	}
	file := backup.File{Name: name, Header: first.Header, Overwrite: e.overwrite}
	return file.Replace(func(out io.Writer) error { return e.write(ctx, out, first) })
}

// A brokenExport is an error from the source, after the export has begun.
type brokenExport struct{ error }

// write writes the export that begins with page.
func (e *export) write(ctx context.Context, out io.Writer, page *Page) error {
	defer e.progress.clear()
	e.header = page.Header
	e.keys = 0
	w, err := backup.NewWriter(out, e.header)
	if err != nil {
		return err
	}

	for {
		for _, p := range page.Pairs {
			if err := w.Write(p); err != nil {
				return err
			}
		}
		e.keys += len(page.Pairs)
		e.progress.show("exported %d keys", e.keys)
		if !page.More {
			return w.Finish()
		}

		if page, err = e.nextPage(ctx, page); err != nil {
			return brokenExport{fmt.Errorf("it broke off after %s: %w", countKeys(e.keys), err)}
		}
	}
}

func (e *export) nextPage(ctx context.Context, previous *Page) (*Page, error) {
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	ctx, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()

	page, err := e.source.Page(ctx, e.prefix, previous)
	if err == nil && page.More && (len(page.Pairs) == 0 || page.LastKey() <= previous.LastKey()) {
		return nil, errors.New("the server says that there are more keys, but doesn't send them")
	}
	return page, err
}

// A terminalWriter passes on lines of JSON in a form that a terminal won't interpret. No write may split a character.
type terminalWriter struct{ out io.Writer }

func (w terminalWriter) Write(lines []byte) (int, error) {
	_, err := io.WriteString(w.out, escapeControls(lines))
	return len(lines), err
}

func isSameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

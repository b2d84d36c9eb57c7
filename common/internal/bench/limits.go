package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/files"
)

// limits are the two servers that do as little as possible. They are processes of this program.
func limits(dir string) ([]server, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	file := filepath.Join(dir, "durable")
	return []server{
		{name: "echo", cluster: lab.Options{Bin: self, Direct: true}},
		{name: "durable", cluster: lab.Options{Bin: self, Direct: true, Flags: []string{"-file", file}}},
	}, nil
}

// RunLimit serves as a node of the lab until its standard input ends. With "-file NAME" it appends each
// put to that file and fsyncs it before it responds. It ignores the other flags of a node.
func RunLimit(args []string) error {
	save := func([]byte) {}
	if name := flagValue(args, "-file"); name != "" {
		file, err := files.OS{}.Create(name)
		if err != nil {
			return err
		}
		j := &journal{file: file, waiting: make(chan entry, maxBatch)}
		go j.run()
		save = j.append
	}

	listener, err := net.Listen("tcp", flagValue(args, "-listen"))
	if err != nil {
		return err
	}
	go func() {
		io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()

	fmt.Printf("%s listening on %s\n", flagValue(args, "-id"), listener.Addr())
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go echo(conn, save)
	}
}

// flagValue returns the argument after a flag, or "".
func flagValue(args []string, flag string) string {
	i := slices.Index(args, flag)
	if i < 0 || i+1 == len(args) {
		return ""
	}
	return args[i+1]
}

// echo sends each request back with "ok" added, which makes it a response. It saves puts first.
func echo(conn net.Conn, save func(line []byte)) {
	defer conn.Close()
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, wire.MaxLine)

	var response []byte
	for lines.Scan() {
		if bytes.Contains(lines.Bytes(), []byte(`"op":"put"`)) {
			save(lines.Bytes())
		}

		response = append(response[:0], `{"ok":true,`...)
		response = append(response, bytes.TrimPrefix(lines.Bytes(), []byte("{"))...)
		if _, err := conn.Write(append(response, '\n')); err != nil {
			return
		}
	}
}

// maxBatch is how many lines one fsync covers at most.
const maxBatch = 1024

// A journal appends lines to a file. Lines that arrive during an fsync share the next one.
type journal struct {
	file    files.File
	size    int64
	waiting chan entry
}

type entry struct {
	line  []byte
	saved chan struct{}
}

// append returns when line is on disk.
func (j *journal) append(line []byte) {
	e := entry{line: line, saved: make(chan struct{})}
	j.waiting <- e
	<-e.saved
}

// run writes what is waiting, batch by batch. It ends the process if the disk fails, because a later fsync
// that succeeds wouldn't mean that the earlier lines are on disk.
func (j *journal) run() {
	for first := range j.waiting {
		batch := []entry{first}
		for range len(j.waiting) {
			batch = append(batch, <-j.waiting)
		}

		if err := j.write(batch); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		for _, e := range batch {
			close(e.saved)
		}
	}
}

// write appends lines to the file, and fsyncs it.
func (j *journal) write(batch []entry) error {
	var text []byte
	for _, e := range batch {
		text = append(text, e.line...)
		text = append(text, '\n')
	}

	if _, err := j.file.WriteAt(text, j.size); err != nil {
		return err
	}
	j.size += int64(len(text))
	return j.file.Sync()
}

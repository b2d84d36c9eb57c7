package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode/utf8"
)

// valueFields are the request fields that hold a stored value. A value may be a secret, or too long for an argument.
var valueFields = []string{"expect", "value"}

// maxValueFile bounds how much we read, in bytes. It's the longest request line, and the stage checks the exact limit.
const maxValueFile = 1 << 20

// valueFiles maps each of the command's valueFields to the file to read it from: "-" for standard input, or "" if the
// value is an argument.
type valueFiles map[string]string

// valueFileFlags declares -value-file and -expect-file, if the command takes such a value.
func (c *Client) valueFileFlags() valueFiles {
	files := valueFiles{}
	for _, field := range c.Operations[c.Command.Name].Args {
		if !slices.Contains(valueFields, field) || c.Command.Name == "trace" { // trace's value is "on" or "off"
			continue
		}

		files[field] = ""
		usage := "read " + strings.ToUpper(field) + " from this `file` instead of an argument; - means standard input"
		c.Flags.Func(field+"-file", usage, func(name string) error {
			files[field] = name
			return nil
		})
	}
	return files
}

// readValueFiles stores the contents of each file in its field.
func (c *Client) readValueFiles(fields map[string]string, files valueFiles) (err error) {
	if files["expect"] == "-" && files["value"] == "-" {
		return Usagef("only one of -expect-file and -value-file can read standard input")
	}

	for _, field := range valueFields {
		if files[field] == "" {
			continue
		}
		fields[field], err = c.readValue(files[field])
		if failed, ok := errors.AsType[*fs.PathError](err); ok { // the "name" may be the value itself, so leave it out
			err = fmt.Errorf("can't be read: %w", failed.Err)
		}
		if err != nil {
			return Usagef("the input of -%s-file %v", field, err)
		}
	}
	return nil
}

// readValue returns exactly the bytes of a file, or of standard input if name is "-".
func (c *Client) readValue(name string) (string, error) {
	in, mayBeEmpty := c.Stdin, false
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return "", err
		}
		defer file.Close()

		info, err := file.Stat()
		in, mayBeEmpty = file, err == nil && info.Mode().IsRegular() // a pipe can have a name too, as in <(command)
	}

	value, err := io.ReadAll(io.LimitReader(in, maxValueFile+1))
	switch {
	case err != nil:
		return "", err
	case len(value) == 0 && !mayBeEmpty:
		return "", errors.New(`is empty, so the program that writes it may have failed; ` +
			`if you mean an empty value, pass "" as an argument`)
	case len(value) > maxValueFile:
		return "", errors.New("is longer than any value can be")
	case !utf8.Valid(value):
		return "", errors.New(notUTF8)
	}
	return string(value), nil
}

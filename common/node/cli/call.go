package cli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"raftworkbook/common/node/host"
	"raftworkbook/common/node/quote"
	"raftworkbook/common/node/textfile"
	"raftworkbook/common/node/typo"
)

// A Call is a single invocation of a command.
type Call struct {
	*host.Host
	Command    Command
	Operations map[string]Operation // copied from Program.Operations
	Flags      *flag.FlagSet
	Args       []string // positional arguments; set by Parse

	words     []string // the words after the command that Parse has yet to take
	taken     int      // the number of words that Parse has taken
	positions []int    // the position of each of Args among the words, starting at 1
	dashes    int      // the position of "--", or 0 if there is none
	exitHelp  string
	log       host.Log // nil unless the command runs a node
}

// Parse sets the flags and Args. Flags may come before, between and after the arguments, and everything after "--" is
// an argument. For -h, it prints the help and returns [Done].
func (c *Call) Parse() error {
	wantsHelp := false
	for len(c.words) > 0 {
		word := c.take()
		switch {
		case c.dashes > 0 || word == "-" || !strings.HasPrefix(word, "-"):
			c.Args = append(c.Args, word)
			c.positions = append(c.positions, c.taken)
		case word == "--":
			c.dashes = c.taken
		case IsHelp(word):
			wantsHelp = true
		default:
			if err := c.setFlag(word); err != nil {
				return err
			}
		}
	}

	switch {
	case len(c.Args) > 0 && c.Command.Arguments == "":
		return Usagef("unexpected %s: %s takes only flags", c.describe(c.Args[0], c.positions[0]), c.Command.Name)
	case len(c.Args) > 0 && wantsHelp: // "put x -h" must not look like a success
		return Usagef("-h takes no arguments; %s", dashHint)
	case wantsHelp:
		c.printHelp()
		return Done
	}
	return nil
}

const dashHint = "if an argument begins with -, write -- before the arguments"

// IsHelp reports whether word is a flag that asks for help.
func IsHelp(word string) bool {
	return word == "-h" || word == "--h" || word == "-help" || word == "--help"
}

func (c *Call) take() string {
	word := c.words[0]
	c.words = c.words[1:]
	c.taken++
	return word
}

// isBareDash reports whether Args[i] is "-" and doesn't follow "--".
func (c *Call) isBareDash(i int) bool {
	return c.Args[i] == "-" && (c.dashes == 0 || c.positions[i] < c.dashes)
}

// plainName matches a word that looks like the name of a command, a flag or a node, rather than a piece of a key file.
var plainName = regexp.MustCompile(`^-{0,2}[\w.][\w.-]{0,23}$`)

// takesValue reports whether any word of the command line may be a stored value. Errors end up in logs, so they must
// not quote such a word.
func (c *Call) takesValue() bool {
	isValue := func(field string) bool { return field != "key" && field != "prefix" }
	return slices.ContainsFunc(c.Operations[c.Command.Name].Args, isValue)
}

// describe names a word of the command line in an error: by its text if that's safe, and otherwise by its position.
func (c *Call) describe(word string, position int) string {
	if c.takesValue() || !plainName.MatchString(word) {
		return fmt.Sprintf("argument %d", position)
	}
	return fmt.Sprintf("argument %q", word)
}

// setFlag sets the flag named by word, consuming the next word if the flag needs a value.
func (c *Call) setFlag(word string) error {
	name, value, hasValue := strings.Cut(strings.TrimPrefix(word[1:], "-"), "=")
	f := c.Flags.Lookup(name)
	switch {
	case f == nil:
		var names []string
		c.Flags.VisitAll(func(f *flag.Flag) { names = append(names, "-"+f.Name) })
		hint := "-h lists its flags"
		if c.Command.Arguments != "" {
			hint += "; " + dashHint
		}
		flagPart, _, _ := strings.Cut(word, "=")
		return Usagef("%s isn't a flag of %s; %s",
			c.describe(flagPart, c.taken), c.Command.Name, typo.Hint("-"+name, names, hint))
	case hasValue:
	case isSwitch(f):
		value = "true"
	case len(c.words) > 0:
		value = c.take()
	default:
		return needsValue(f)
	}

	if strings.Contains(value, "-----BEGIN") && kind(f) != "text" {
		return Usagef("-%s was given the contents of a PEM file; write -%[1]s %s", name, strings.ToUpper(kind(f)))
	}
	if !isPath(f) && kind(f) != "text" {
		value = setting(value)
	}

	// An empty value usually comes from an unset shell variable, so reject it rather than fall back to the default. A
	// flag can allow empty values by naming its value `text` or `ID` in its usage string.
	if value == "" && kind(f) != "text" && kind(f) != "ID" {
		return needsValue(f)
	}
	if isPath(f) && strings.HasPrefix(value, "~") {
		path, err := expandHome(value)
		if err != nil {
			return c.badValue(name, value, fmt.Errorf("%w; write the full path", err))
		}
		value = path
	}
	if err := checkValue(f, value); err != nil {
		return c.badValue(name, value, err)
	}
	if err := c.Flags.Set(name, value); err != nil {
		return c.badValue(name, value, err)
	}
	return nil
}

// badValue returns the error for a flag's value, which may be a stored value that the flag has swallowed by mistake.
func (c *Call) badValue(name, value string, err error) error {
	if c.takesValue() {
		return Usagef("-%s (argument %d): %v", name, c.taken, err)
	}
	return Usagef("-%s %q: %v", name, value, err)
}

// setting cleans up a flag's value or an environment variable, which may have been read from a file that was saved on
// Windows.
func setting(s string) string { return strings.TrimSpace(string(textfile.Decode([]byte(s)))) }

// kind returns the placeholder for a flag's value in the help, such as "file".
func kind(f *flag.Flag) string {
	name, _ := flag.UnquoteUsage(f)
	return name
}

func isPath(f *flag.Flag) bool {
	return kind(f) == "file" || kind(f) == "directory" || kind(f) == "program"
}

// expandHome replaces the ~ at the start of path with the home directory. A shell does that in "-data ~/raft" but not
// in "-data=~/raft", which would create a directory named ~ and tempt the user to type "rm -r ~".
func expandHome(path string) (string, error) {
	rest := path[1:]
	if rest != "" && !os.IsPathSeparator(rest[0]) {
		return "", errors.New("~ can only stand for your own home directory, as in ~/raft")
	}
	home, err := os.UserHomeDir()
	return home + rest, err
}

func needsValue(f *flag.Flag) error {
	return Usagef("-%s needs a value; write -%[1]s %s, or leave the flag out", f.Name, strings.ToUpper(kind(f)))
}

func isSwitch(f *flag.Flag) bool {
	s, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && s.IsBoolFlag()
}

// checkValue validates a flag's value and returns an error that explains the expected format. Package flag would report
// only "parse error", read 010 as octal, and accept fractions of a millisecond, which the protocol can't represent.
func checkValue(f *flag.Flag, value string) error {
	getter, ok := f.Value.(flag.Getter)
	if !ok {
		return nil
	}

	switch getter.Get().(type) {
	case time.Duration:
		d, err := time.ParseDuration(value)
		if err != nil || d < 0 || d%time.Millisecond != 0 {
			return errors.New("must be a non-negative duration in whole milliseconds, such as 500ms or 2s")
		}
	case int, int64, uint64:
		n, err := strconv.ParseUint(value, 10, 63)
		if err != nil || strconv.FormatUint(n, 10) != value {
			return errors.New("must be a non-negative decimal integer, such as 100")
		}
	case bool:
		if _, err := strconv.ParseBool(value); err != nil {
			return errors.New("use the flag without a value, or with =true or =false")
		}
	}
	return nil
}

func (c *Call) usage() string {
	return strings.TrimSpace("usage: " + c.Command.Name + " " + c.Command.Arguments)
}

// Misused returns the error for too few or too many arguments.
func (c *Call) Misused() error { return Usagef("%s", c.usage()) }

func (c *Call) printHelp() {
	fmt.Fprintln(c.Stdout, c.usage(), "[flags]")
	c.Flags.SetOutput(c.Stdout)
	c.Flags.PrintDefaults()
	fmt.Fprint(c.Stdout, c.exitHelp)
}

// Notef writes a human-readable line to standard error. If the command runs a node, the line is part of the node's log,
// so it begins with the time.
func (c *Call) Notef(format string, args ...any) {
	note := quote.Printable(fmt.Sprintf(format, args...))
	if c.log != nil {
		note = host.Stamp(note)
	}
	fmt.Fprintln(c.Stderr, note)
}

// Print writes each string to standard output on its own line. On a terminal, it quotes strings that contain control
// characters, so that the terminal doesn't interpret them.
func (c *Call) Print(texts ...string) error {
	var out strings.Builder
	onTerminal := c.onTerminal()
	for _, text := range texts {
		if onTerminal && strings.ContainsFunc(text, unicode.IsControl) {
			text = strconv.Quote(text)
		}
		out.WriteString(text + "\n")
	}
	return c.write(out.String())
}

// write writes exactly text to standard output.
func (c *Call) write(text string) error {
	if text == "" {
		return nil
	}
	if _, err := io.WriteString(c.Stdout, text); err != nil {
		return printError{err}
	}
	return nil
}

// printError reports that a result could not be printed. It is not a definite failure, because the command may have
// taken effect.
type printError struct{ err error }

func (e printError) Error() string {
	return "the command ran, but its result can't be printed: " + e.err.Error()
}
func (printError) Definite() bool { return false }

func (c *Call) onTerminal() bool { return isTerminal(c.Stdout) }

// isTerminal reports whether one of the standard streams is a terminal, or another device.
func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

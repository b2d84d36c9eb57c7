package book

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A page is a README.md, and what can be checked in it.
type page struct {
	lines    []string
	prose    []int // the indexes of lines outside of blocks
	sessions []*session
	quotes   []block
}

// A session is a number of commands for one shell or one lab.
type session struct {
	lab      string // the command that starts the lab; "" for a shell
	commands []command
	output   *block // a block of its own that shows what all commands print; usually nil
}

// A command is what the reader types, and what the page shows below it.
type command struct {
	typed    string
	forShell bool // and not for the lab
	output   block
}

// A block is lines[first:end] of the page, with what the comments before it say.
type block struct {
	first, end int
	mark       mark
	varies     []*regexp.Regexp
}

func (b block) isEmpty() bool {
	return b.first == b.end
}

type mark string

const (
	notRun      mark = "not run"
	notCompared mark = "not compared"
	isOutput    mark = "output"
)

const (
	shellPrompt = "$ "
	labPrompt   = "> "

	fence       = "```"
	hiddenStart = "<!-- book:"
	hiddenEnd   = "-->"
)

// A parser reads a page from top to bottom.
type parser struct {
	page
	dir  string   // the page's, from the root
	next block    // has the comments for the next block
	lab  *session // the lab under the current heading, or nil
}

func parsePage(dir, text string) (page, error) {
	p := parser{dir: dir}
	p.lines = strings.Split(text, "\n")

	for i := 0; i < len(p.lines); i++ {
		var err error
		switch line := p.lines[i]; {
		case strings.HasPrefix(line, fence):
			i, err = p.parseBlock(i, fence)
		case line == hiddenStart:
			i, err = p.parseBlock(i, hiddenEnd)
		case strings.HasPrefix(line, "<!-- book"):
			err = p.parseComment(line)
		default:
			p.prose = append(p.prose, i)
			if strings.HasPrefix(line, "#") {
				p.lab = nil
			}
		}
		if err != nil {
			return page{}, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return p.page, nil
}

var (
	markComment   = regexp.MustCompile(`^<!-- book: (not run|not compared|output): .+ -->$`)
	variesComment = regexp.MustCompile(`^<!-- book: varies /(.+)/: .+ -->$`)
)

func (p *parser) parseComment(line string) error {
	if match := markComment.FindStringSubmatch(line); match != nil {
		p.next.mark = mark(match[1])
		return nil
	}

	match := variesComment.FindStringSubmatch(line)
	if match == nil {
		return fmt.Errorf(`expected "not run", "not compared", "output" or "varies /…/", and a reason: %s`, line)
	}
	varies, err := regexp.Compile(match[1])
	if err != nil {
		return err
	}
	p.next.varies = append(p.next.varies, varies)
	return nil
}

// parseBlock reads the block that lines[start] opens, and returns the index of the line that closes it.
func (p *parser) parseBlock(start int, closing string) (int, error) {
	length := slices.Index(p.lines[start+1:], closing)
	if length < 0 {
		return start, fmt.Errorf("no line %s closes this block", closing)
	}

	b := p.next
	b.first = start + 1
	b.end = b.first + length
	p.next = block{}

	if b.mark != notRun && !b.isEmpty() {
		p.add(b, p.lines[start])
	}
	return b.end, nil
}

// add files a block by its kind. A block of another kind, such as a picture, isn't checked.
func (p *parser) add(b block, opening string) {
	forLab := strings.HasPrefix(p.lines[b.first], labPrompt)
	forShell := strings.HasPrefix(p.lines[b.first], shellPrompt)
	besideLab := opening == hiddenStart && p.lab != nil

	switch {
	case b.mark == isOutput && len(p.sessions) > 0:
		p.sessions[len(p.sessions)-1].output = &b
	case opening == fence+"go":
		p.quotes = append(p.quotes, b)
	case makeRun.MatchString(p.lines[b.first]):
		p.startLab(strings.TrimPrefix(p.lines[b.first], shellPrompt))
		p.lab.commands = p.commands(b, labPrompt)
	case forLab:
		if p.lab == nil {
			p.startLab("go run ./" + p.dir + " lab")
		}
		p.lab.commands = append(p.lab.commands, p.commands(b, labPrompt)...)
	case forShell && besideLab:
		p.lab.commands = append(p.lab.commands, p.commands(b, shellPrompt)...)
	case forShell:
		p.sessions = append(p.sessions, &session{commands: p.commands(b, shellPrompt)})
	}
}

var makeRun = regexp.MustCompile(`^\$ make run( \w+=\S+)*$`)

func (p *parser) startLab(start string) {
	p.lab = &session{lab: start}
	p.sessions = append(p.sessions, p.lab)
}

// commands returns the commands in a block that begins with the prompt, or with "make run".
func (p *parser) commands(b block, prompt string) []command {
	var commands []command
	for i := b.first; i < b.end; i++ {
		typed, isCommand := strings.CutPrefix(p.lines[i], prompt)
		if i == b.first && !isCommand {
			typed = "" // nothing is typed yet, and the output is what the lab prints when it starts
		} else if !isCommand {
			commands[len(commands)-1].output.end++
			continue
		}

		for i+1 < b.end && continues(typed) {
			i++
			typed += "\n" + p.lines[i]
		}

		output := block{first: i + 1, end: i + 1, mark: b.mark, varies: b.varies}
		commands = append(commands, command{typed: typed, forShell: prompt == shellPrompt, output: output})
	}
	return commands
}

var hereDocument = regexp.MustCompile(`<<'?([A-Z]+)\b`)

// continues reports whether a command goes on in the next line.
func continues(typed string) bool {
	if strings.HasSuffix(typed, `\`) {
		return true
	}
	here := hereDocument.FindStringSubmatch(typed)
	return here != nil && !strings.HasSuffix(typed, "\n"+here[1])
}

package book

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A page is a Markdown file, parsed into the elements that we check.
type page struct {
	lines    []string
	prose    []int // the indexes of lines outside of blocks
	sections []section
	quotes   []block
}

// A section holds the steps between two "## " headings.
type section []pageStep

// A pageStep is a command that the reader types, along with the output that the page shows for it.
type pageStep struct {
	action   action
	typed    string
	opening  int // the index of the line that opens its block
	output   block
	inMemory bool           // whether the step's lab runs in memory
	servers  *regexp.Regexp // for stopServers, matches the commands to stop
}

// line returns the index of the command's last line.
func (s pageStep) line() int {
	return s.output.first - 1
}

func (s pageStep) usesLab() bool {
	return s.action == openLab || s.action == typeInLab
}

type action int

const (
	typeInShell action = iota
	openLab
	typeInLab
	startServer
	readServer
	stopServers
)

// A block is the range lines[first:end] of a page, with the options set by the comments before it.
type block struct {
	first, end int

	notRun       bool
	keepsRunning bool
	anyOrder     bool
	plain        bool
	varies       []*regexp.Regexp
	optional     *regexp.Regexp // matches the lines to ignore; may be nil
}

func (b block) isEmpty() bool {
	return b.first == b.end
}

const (
	shellPrompt = "$ "
	labPrompt   = "> "
	fence       = "```"
)

// A parser reads a page from top to bottom.
type parser struct {
	page
	section section // the section being parsed
	next    block   // collects the options for the next block
}

func parsePage(text string) (page, error) {
	var p parser
	p.lines = strings.Split(text, "\n")

	for i := 0; i < len(p.lines); i++ {
		var err error
		switch line := p.lines[i]; {
		case strings.HasPrefix(line, fence):
			i, err = p.parseBlock(i)
		case strings.HasPrefix(line, "<!-- book"):
			err = p.parseComment(line)
		case strings.HasPrefix(line, "## "):
			p.endSection()
		default:
			p.prose = append(p.prose, i)
		}
		if err != nil {
			return page{}, fmt.Errorf("line %d: %w", i+1, err)
		}
	}

	p.endSection()
	return p.page, nil
}

func (p *parser) endSection() {
	if len(p.section) > 0 {
		p.sections = append(p.sections, p.section)
	}
	p.section = nil
}

var (
	comment    = regexp.MustCompile(`^<!-- book: (not run|keeps running|any order|plain|(varies|optional|ctrl-c) /(.+)/): .+ -->$`)
	errComment = errors.New(
		`expected "not run", "keeps running", "any order", "plain", or "varies", "optional" or "ctrl-c" with a /…/, ` +
			`followed by a reason`)
)

func (p *parser) parseComment(line string) error {
	match := comment.FindStringSubmatch(line)
	if match == nil {
		return errComment
	}
	expression, err := regexp.Compile(match[3])
	if err != nil {
		return err
	}

	switch cmp.Or(match[2], match[1]) {
	case "not run":
		p.next.notRun = true
	case "keeps running":
		p.next.keepsRunning = true
	case "any order":
		p.next.anyOrder = true
	case "plain":
		p.next.plain = true
	case "varies":
		p.next.varies = append(p.next.varies, expression)
	case "optional":
		p.next.optional = expression
	case "ctrl-c":
		p.section = append(p.section, pageStep{action: stopServers, servers: expression})
	}
	return nil
}

// parseBlock parses the block that opens at lines[start] and returns the index of its closing fence. Blocks that
// contain neither Go code nor commands, such as diagrams, aren't checked.
func (p *parser) parseBlock(start int) (int, error) {
	length := slices.Index(p.lines[start+1:], fence)
	if length < 0 {
		return start, fmt.Errorf("this block has no closing %s", fence)
	}

	b := p.next
	b.first = start + 1
	b.end = b.first + length
	p.next = block{}

	switch {
	case b.notRun:
	case p.lines[start] == fence+"go":
		p.quotes = append(p.quotes, b)
	case isTyped(p.lines[b.first]):
		p.addSteps(p.steps(b))
	}
	return b.end, nil
}

// addSteps adds a block's steps to the section. The block's servers may depend on each other, so they're all started
// before we wait for any output.
func (p *parser) addSteps(steps []pageStep) {
	p.section = append(p.section, steps...)

	for _, s := range steps {
		if s.action == startServer {
			s.action = readServer
			p.section = append(p.section, s)
		}
	}
}

func isTyped(line string) bool {
	return strings.HasPrefix(line, shellPrompt) || strings.HasPrefix(line, labPrompt)
}

// steps returns the steps in a block that begins with a prompt.
func (p *parser) steps(b block) []pageStep {
	var steps []pageStep
	for i := b.first; i < b.end; i++ {
		line := p.lines[i]
		if !isTyped(line) {
			steps[len(steps)-1].output.end++
			continue
		}

		for i+1 < b.end && strings.HasSuffix(line, `\`) {
			i++
			line += "\n" + p.lines[i]
		}

		s := pageStep{action: b.actionOf(line), opening: b.first - 1, output: b}
		_, s.typed, _ = strings.Cut(line, " ")
		s.output.first = i + 1
		s.output.end = i + 1
		steps = append(steps, s)
	}
	return steps
}

var opensLab = regexp.MustCompile(`^\$ (make run\b|go run \./stage[\w-]+( lab\b|$))`)

func (b block) actionOf(line string) action {
	switch {
	case strings.HasPrefix(line, labPrompt):
		return typeInLab
	case opensLab.MatchString(line):
		return openLab
	case b.keepsRunning:
		return startServer
	default:
		return typeInShell
	}
}

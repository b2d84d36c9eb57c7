// Package grammar defines the command language of the lab's prompt, scenes and live view. It describes each command's
// arguments, help text and usage errors, but it doesn't execute anything.
//
// [Parse] splits a line, [Find] looks up its command, and [Command.Read] parses the arguments into a [Call].
package grammar

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// A Line is one parsed line from a scene, a pipe or a prompt:
//
//	# a comment
//	COMMAND
//	COMMAND => OUTCOME       the answer must match OUTCOME
//	wait COMMAND => OUTCOME  the command is repeated until the answer matches
//	after TIME COMMAND       the command runs later; an outcome is optional
//
// An outcome may list alternatives for particular stages, as in "1 | stage2: absent | stage0-1: ok". The outcome "ok"
// also matches a report of success, such as "killed n1". A leading "> " is ignored, so lines can be pasted from a
// transcript.
type Line struct {
	Words   []Word // the command and its arguments; none in a blank line or a comment
	Wait    bool
	After   time.Duration // the delay; 0 means run immediately
	Outcome string        // the default expected answer; empty if there is none

	alternatives []alternative
}

// An alternative overrides the expected outcome for a range of stages.
type alternative struct {
	first, last int
	outcome     string
}

var (
	// withOutcome splits a line at its first => outside quotes.
	withOutcome = regexp.MustCompile(`^((?:"(?:\\.|[^"\\])*"|[^"])*?)(?:^|\s+)=>\s*(.*)$`)

	// forStages matches an alternative, such as "stage0-1: ok".
	forStages = regexp.MustCompile(`^stage(\d)(?:-(\d))?:\s+(.+)$`)
)

var errOutcome = errors.New(`invalid outcome after =>; write the expected answer, then any exceptions by stage; ` +
	`example: 1 | stage2: absent`)

// Parse parses a line without validating the command or its arguments.
func Parse(text string) (l Line, err error) {
	text = withoutPrompt(text)
	if text == "" || strings.HasPrefix(text, "#") {
		return Line{}, nil
	}

	if m := withOutcome.FindStringSubmatch(text); m != nil {
		text = m[1]
		l.Outcome, l.alternatives, err = parseOutcomes(m[2])
		if err != nil {
			return Line{}, err
		}
	}

	l.Words, err = Split(text)
	if err != nil {
		return Line{}, err
	}
	if len(l.Words) == 0 {
		return Line{}, errors.New("there is no command before =>")
	}

	if l.Words[0].Is("after") && len(l.Words) > 2 {
		l.After, err = parseTime(l.Words[1])
		if err != nil {
			return Line{}, err
		}
		l.Words = l.Words[2:]
	}

	canWait := len(l.Words) > 1 && l.Outcome != ""
	if l.Words[0].Is("wait") && canWait {
		l.Wait = true
		l.Words = l.Words[1:]
	}
	return l, nil
}

func withoutPrompt(text string) string {
	text = strings.TrimSpace(text)
	if text == ">" {
		return ""
	}
	return strings.TrimSpace(strings.TrimPrefix(text, "> "))
}

// parseOutcomes parses the text after =>.
func parseOutcomes(text string) (usual string, others []alternative, err error) {
	parts := strings.Split(text, " | ")
	usual = parts[0]
	if usual == "" || forStages.MatchString(usual) {
		return "", nil, errOutcome
	}

	for _, part := range parts[1:] {
		m := forStages.FindStringSubmatch(part)
		if m == nil {
			return "", nil, errOutcome
		}

		first, _ := strconv.Atoi(m[1])
		last := first
		if m[2] != "" {
			last, _ = strconv.Atoi(m[2])
		}
		if last < first {
			return "", nil, errOutcome
		}
		others = append(others, alternative{first: first, last: last, outcome: m[3]})
	}
	return usual, others, nil
}

func parseTime(w Word) (time.Duration, error) {
	d, err := time.ParseDuration(w.Text)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%s is not a valid duration; try 200ms or 1.5s", Shorten(w.Text))
	case d <= 0 || d > time.Hour:
		return 0, fmt.Errorf("%s is out of range; use 1ms to 1h", Shorten(w.Text))
	case d%time.Millisecond != 0:
		return 0, fmt.Errorf("%s is too precise; write it in whole milliseconds", Shorten(w.Text))
	}
	return d, nil
}

// WithoutOutcome formats the line without its "=> OUTCOME" part.
func (l Line) WithoutOutcome() string {
	text := Join(l.Words)
	if l.Wait {
		text = "wait " + text
	}
	if l.After > 0 {
		text = fmt.Sprintf("after %v %s", l.After, text)
	}
	return text
}

// AsTyped formats the line as a reader would type it in the given stage. The outcome is omitted, except for "wait",
// which needs it.
func (l Line) AsTyped(stage int) string {
	if l.Wait {
		return l.WithoutOutcome() + " => " + l.OutcomeIn(stage)
	}
	return l.WithoutOutcome()
}

// OutcomeIn returns the answer expected in the given stage, or "" if the line doesn't specify one.
func (l Line) OutcomeIn(stage int) string {
	for _, a := range l.alternatives {
		if a.first <= stage && stage <= a.last {
			return a.outcome
		}
	}
	return l.Outcome
}

// Check returns an error if answer doesn't match the outcome that the line expects in the given stage.
func (l Line) Check(stage int, answer string) error {
	if l.Outcome == "" || matches(l.OutcomeIn(stage), answer) {
		return nil
	}
	if l.OutcomeIn(stage) == "ok" && l.isOK(answer) {
		return nil
	}
	return l.Unexpected(stage, answer)
}

// Unexpected returns an error that shows the expected and the actual answer.
func (l Line) Unexpected(stage int, answer string) error {
	return fmt.Errorf("expected %s, got %s", l.OutcomeIn(stage), Shorten(answer))
}

// matches reports whether an answer matches an outcome, treating newlines as spaces. An expected error only has to
// match the first words of the actual error, as in "error timeout".
func matches(outcome, answer string) bool {
	answer = strings.ReplaceAll(answer, "\n", " ")
	if !strings.HasPrefix(outcome, "error") {
		return answer == outcome
	}

	rest, begins := strings.CutPrefix(answer, outcome)
	next, _ := utf8.DecodeRuneInString(rest)
	withinWord := unicode.IsLetter(next) || next == '_'
	return begins && !withinWord
}

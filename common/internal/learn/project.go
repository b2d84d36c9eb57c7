package learn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
)

// The project's folders, for which there are starters. Any other "raft-…" is the reader's, for another language.
const (
	goFolder     = "raft"
	pythonFolder = "raft-python"
)

const projectHelp = `  h       show the next hint
  c       compare: say where the workbook's solution is
  n or s  go to the next step
  l       list the steps; type a number to open one
  t       test again: this step, and then the earlier ones
  w       run only this step's simulator, and record how your code goes wrong
  r       run a cluster with your code
  reset   start the whole project over, and keep a copy of your files
  q       quit`

func isProjectName(name string) bool {
	return strings.EqualFold(name, goFolder) || strings.HasPrefix(strings.ToLower(name), goFolder+"-")
}

func hasProject(s stages.Stage) bool {
	return s.Number == exercise.ProjectStage
}

// ProjectFolder returns the absolute path of the reader's folder for the project: that for Go, unless there's only
// the one for Python.
func ProjectFolder(w stages.Workbook, s stages.Stage) string {
	for _, name := range []string{goFolder, pythonFolder} {
		dir := newDirectory(w, s, name).abs("")
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	return newDirectory(w, s, goFolder).abs("")
}

// A project leads through the steps of the project. They all have the same folder.
type project struct {
	*session
	exercise.Project
	directory

	starter  map[string][]byte // by their names; nil for another language
	index    int               // of the current step
	answered map[string]bool   // the files that may be a program's output, and that have had their answer
}

// start hands out the files, and opens the step at which the reader has stopped.
func (p *project) start(ctx context.Context, name string) (err error) {
	p.Project, err = exercise.LoadProject(p.workbook)
	if err != nil {
		return err
	}
	p.directory = newDirectory(p.workbook, p.Stage, strings.ToLower(name))
	p.answered = map[string]bool{}
	if err := p.handOut(); err != nil {
		return err
	}

	if p.progress().Step == "" && !p.isBlank() {
		if err := p.recoverProgress(ctx); err != nil {
			return err
		}
	}
	p.index = max(0, p.find(p.progress().Step))

	p.say("All of Raft, in %d steps. The guide is %s/README.md.\n%s", len(p.Steps), exercise.ProjectDir, p.list())
	return p.open(ctx, p.index)
}

func (p *project) loadStarter() (map[string][]byte, error) {
	switch path.Base(p.dir) {
	case goFolder:
		return p.GoStarter()
	case pythonFolder:
		return p.PythonStarter()
	}

	if _, err := os.Stat(p.abs(exercise.CommandFile)); err != nil {
		return nil, fmt.Errorf("there are starters for EX=%s and EX=%s; for another language, first create %s/%s, "+
			"as %s/lines.md says", goFolder, pythonFolder, p.dir, exercise.CommandFile, exercise.ProjectDir)
	}
	return nil, nil
}

// isGiven reports whether a file of the folder is ours, and is kept up to date.
func (p *project) isGiven(name string) bool {
	return p.starter[name] != nil && strings.HasPrefix(name, "given.")
}

// handOut brings the given file up to date. If the reader has no code, it creates the starter's other files.
func (p *project) handOut() (err error) {
	p.starter, err = p.loadStarter()
	if err != nil {
		return err
	}
	own, err := p.ownFiles()
	if err != nil {
		return err
	}

	for name, content := range p.starter {
		switch {
		case p.isGiven(name):
			err = p.session.refresh(p.directory, name, content)
		case len(own) == 0 || name == exercise.CommandFile:
			err = p.create(name, content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ownFiles returns the reader's sources, by their paths in the folder.
func (p *project) ownFiles() (map[string][]byte, error) {
	c, err := exercise.ReadCore(p.abs(""))
	if errors.Is(err, fs.ErrNotExist) && c.Dir == "" {
		return nil, nil
	}

	maps.DeleteFunc(c.Files, func(name string, _ []byte) bool { return p.isGiven(name) || name == exercise.CommandFile })
	return c.Files, err
}

// isBlank reports whether the reader has yet to write anything.
func (p *project) isBlank() bool {
	own, err := p.ownFiles()
	for name, src := range own {
		if !bytes.Equal(src, p.starter[name]) {
			return false
		}
	}
	return err == nil
}

// recoverProgress tests the steps up to the first that fails, and goes on there.
func (p *project) recoverProgress(ctx context.Context) error {
	p.begin("Testing what you wrote in %s", p.dir)
	b, err := p.build()
	if err != nil {
		return nil // opening the first step explains it
	}
	defer b.Close()

	for _, s := range p.Steps {
		p.report(p.update(func(saved *progress) { saved.Step = s.Name }))
		if p.judge(ctx, b, s, func(string) {}) != nil {
			break
		}
	}
	return ctx.Err()
}

// find returns the index of the step with a name or a number, or -1.
func (p *project) find(name string) int {
	for i, s := range p.Steps {
		if strings.EqualFold(name, s.Name) || name == strconv.Itoa(i+1) {
			return i
		}
	}
	return -1
}

// list returns a line for each step, and points at the current one.
func (p *project) list() string {
	verdicts := p.progress().Verdicts

	var text strings.Builder
	for i, s := range p.Steps {
		state := blank
		if passed, tested := verdicts[s.Name]; passed {
			state = solved
		} else if tested {
			state = failing
		}
		fmt.Fprintf(&text, "%s %d %s %-12s %3d min\n", pointer(i == p.index), i+1, state.mark(), s.Name, s.Minutes)
	}
	return text.String() + "  " + legend
}

// open makes a step the current one, says what to do, and tests what's there.
func (p *project) open(ctx context.Context, index int) error {
	p.stopJob()
	s := p.Steps[index]
	p.index = index
	p.hints = 0
	p.files = p.scanFiles()
	p.report(p.update(func(saved *progress) { saved.Step = s.Name }))

	p.say("\n── Step %d of %d: %s (about %d minutes)\n", index+1, len(p.Steps), s.Name, s.Minutes)
	p.say("%s\n\n%s\n", wrap(s.Task), p.dir)
	p.say("%s\n%s", wrap(p.advice()), shortHelp)

	if !p.isBlank() {
		p.startJob(ctx, p.test)
	}
	return nil
}

func (p *project) advice() string {
	const edit = "Write your code in that folder, in as many files as you like. Each save is tested. "
	switch path.Base(p.dir) {
	case goFolder:
		return edit + "raft.go has the functions to fill in, and given.go the types. Prints show up here."
	case pythonFolder:
		return edit + "raft.py has the functions to fill in, and given.py the types. Prints show up here."
	}
	return edit + exercise.ProjectDir + "/lines.md describes the calls. Print to standard error."
}

func (p *project) execute(ctx context.Context, command string) error {
	switch command {
	case "?", "help":
		p.say(projectHelp)
	case "l":
		p.say("%s\nType a number to open a step.", p.list())
	case "h":
		p.hint()
	case "c":
		p.nameSolution()
	case "n", "s":
		if p.index+1 == len(p.Steps) {
			return errors.New("this is the last step; type l for the list, or r to run a cluster")
		}
		return p.open(ctx, p.index+1)
	case "reset":
		return p.reset(ctx)
	default:
		if p.find(command) < 0 {
			return fmt.Errorf("unknown command %.40q; type one of these:\n%s", command, projectHelp)
		}
		return p.open(ctx, p.find(command))
	}
	return nil
}

// hint shows the next hint. After the last comes the first again, because the solution would give away all steps.
func (p *project) hint() {
	hints := p.Steps[p.index].Hints
	if p.hints >= len(hints) {
		p.hints = 0
	}

	p.nextHint(hints)
	if p.hints == len(hints) {
		p.say("That's the last hint. Type c to learn where the solution is.")
	}
}

func (p *project) nameSolution() {
	solution := exercise.GoSolution
	if path.Base(p.dir) == pythonFolder {
		solution = exercise.PythonSolution
	}
	p.say("The solution is one file for all steps, so it gives away the later ones too:\n  %s",
		path.Join(exercise.ProjectDir, solution))
}

func (p *project) reset(ctx context.Context) error {
	p.stopJob()
	own, err := p.ownFiles()
	if err != nil {
		return err
	}
	kept, err := p.setAside(slices.Collect(maps.Keys(own))...)
	if err != nil {
		return err
	}

	p.say("Your code for all steps is now in %s", kept)
	p.report(p.update(func(saved *progress) { saved.Verdicts = nil }))
	if err := p.handOut(); err != nil {
		return err
	}
	return p.open(ctx, 0)
}

// build puts the reader's core into the stage. The caller closes the result.
func (p *project) build() (*exercise.Build, error) {
	c, err := exercise.ReadCore(p.abs(""))
	if err != nil {
		return nil, err
	}
	return p.NewBuild(c)
}

func (p *project) test(ctx context.Context) error {
	current := p.Steps[p.index]
	p.begin("\nTesting %s at %s", current.Name, time.Now().Format(time.TimeOnly))
	b, err := p.build()
	if err != nil {
		return err
	}
	defer b.Close()

	if err := p.judge(ctx, b, current, p.beginPart); err != nil {
		return p.explain(err)
	}
	p.print(b.Printed())

	if p.index > 0 {
		p.say("This step passes. Wait for the earlier ones:")
	}
	for i, earlier := range p.Steps[:p.index] {
		p.beginPart(fmt.Sprintf("step %d, %s", i+1, earlier.Name))
		if err := p.judge(ctx, b, earlier, func(string) {}); err != nil {
			return p.explain(err)
		}
	}

	if p.index+1 == len(p.Steps) {
		p.say("✓ All %d steps are solved. You've written Raft. Type r to run it live.", len(p.Steps))
	} else {
		p.say("✓ %s is solved. Type n to go on.", current.Name)
	}
	return nil
}

// judge tests a step, and saves the verdict.
func (p *project) judge(ctx context.Context, b *exercise.Build, s exercise.Step, begin func(part string)) error {
	err := b.TestStepInParts(ctx, s, begin)
	if ctx.Err() != nil {
		return ctx.Err()
	}

	p.report(p.update(func(saved *progress) {
		if saved.Verdicts == nil {
			saved.Verdicts = map[string]bool{}
		}
		saved.Verdicts[s.Name] = err == nil
	}))
	return err
}

// explain shows a failed test, and what the reader can do next. It returns any other error.
func (p *project) explain(err error) error {
	failure, failed := errors.AsType[exercise.Failure](err)
	if !failed {
		return err
	}
	if failure.Recording == nil {
		p.say("%v\n\nType h for a hint.", err)
		return nil
	}

	p.say("%v\n\nTo replay it, with any prints that you add, save or type t.", err)
	return p.keepRecording(p.directory, failure)
}

func (p *project) record(ctx context.Context) error {
	b, err := p.build()
	if err != nil {
		return err
	}
	defer b.Close()

	// The last step has only the real server, so it takes the simulator of the one before.
	var simulation exercise.Step
	for _, s := range p.Steps[:p.index+1] {
		if len(s.Simulation().Tests) > 0 {
			simulation = s.Simulation()
		}
	}

	p.begin("\nPlaying random runs of a cluster, until one goes wrong")
	return p.showRecording(p.directory, b.TestStep(ctx, simulation))
}

func (p *project) runCluster(ctx context.Context) error {
	b, err := p.build()
	if err != nil {
		return err
	}
	defer b.Close()

	verdicts := p.progress().Verdicts
	var missing []string
	for _, s := range p.Steps {
		if !verdicts[s.Name] {
			missing = append(missing, s.Name)
		}
	}
	if len(missing) > 0 {
		p.say("\n%s", wrap("These steps aren't solved yet: "+strings.Join(missing, ", ")+". The server counts on "+
			"all of them, so commands may time out, and nodes may stop. With the first step, status and kill show "+
			"elections."))
	}
	return p.runLab(ctx, b, p.Stage)
}

func (p *project) dirs() []string {
	return []string{p.dir}
}

func (p *project) isBuilt(file string) bool {
	name, isInFolder := strings.CutPrefix(file, p.dir+"/")
	if !isInFolder {
		inStage, isInStage := strings.CutPrefix(file, p.Stage.Name+"/")
		isReplaced := path.Dir(inStage) == "raft" && stages.IsCode(inStage)
		return isInStage && !isReplaced
	}
	return name == exercise.CommandFile || exercise.IsSource(name, p.isProgram())
}

func (p *project) isProgram() bool {
	_, ok := p.files[path.Join(p.dir, exercise.CommandFile)]
	return ok
}

func (p *project) whyNotTested(file string) string {
	name, isInFolder := strings.CutPrefix(file, p.dir+"/")
	switch {
	case !isInFolder:
		return "It isn't tested, because the project has only what's in " + p.dir
	case p.isProgram() && p.answered[file]: // such as a log, which the program writes in each test
		return ""
	case p.isProgram():
		p.answered[file] = true
		return "It doesn't look like source code, so its changes start no test. Type t if they should."
	case name == givenFile:
		return onlyACopy
	case strings.HasSuffix(name, "_test.go"):
		return "Your own tests aren't part of the steps. To run them: go test ./" + path.Dir(file)
	}
	return "It isn't tested. The project has only the Go files directly in " + p.dir
}

func (p *project) reload() error {
	updated, err := exercise.LoadProject(p.workbook)
	if err != nil {
		return err
	}
	if len(updated.Steps) != len(p.Steps) {
		return errors.New(`the project has other steps now; your files stay, so type q and run "make learn" again`)
	}

	p.Project = updated
	return nil
}

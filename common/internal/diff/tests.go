package diff

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Tests are new tests of one package.
type Tests struct {
	Package string   // as "go test" takes it, such as "./stage5-election/raft"
	Names   []string // such as "TestVote_OnePerTerm"
}

// Command returns the command that runs the tests. To be short, it selects by topics, so it may run some more.
func (t Tests) Command() string {
	var topics []string
	end := "_"
	for _, name := range t.Names {
		if !slices.Contains(topics, topicOf(name)) {
			topics = append(topics, topicOf(name))
		}
		if !strings.Contains(name, "_") {
			end = ""
		}
	}

	pattern := "'Test(" + strings.Join(topics, "|") + ")" + end + "'"
	if len(t.Names) == 1 {
		pattern = t.Names[0]
	} else if len(topics) == 1 {
		pattern = "Test" + topics[0] + end
	}
	return fmt.Sprintf("go test %s -run %s", t.Package, pattern)
}

// topicOf returns "Vote" for "TestVote_OnePerTerm".
func topicOf(test string) string {
	topic, _, _ := strings.Cut(strings.TrimPrefix(test, "Test"), "_")
	return topic
}

// A test is a test function of a stage.
type test struct{ file, name string }

var testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(`)

// testsIn returns the tests among a stage's files, without those that only "make soak" runs.
func testsIn(files map[string][]byte) []test {
	var tests []test
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if !IsTestCode(file) {
			continue
		}
		for _, match := range testFunction.FindAllStringSubmatch(string(files[file]), -1) {
			if name := match[1]; name != "TestMain" && topicOf(name) != "Soak" {
				tests = append(tests, test{file: file, name: name})
			}
		}
	}
	return tests
}

// addTests gives each new test to its part, or else to the step. A test that has only moved to another file isn't new.
func (s *Step) addTests(earlier, later map[string][]byte) {
	old := testsIn(earlier)
	for _, t := range testsIn(later) {
		isSame := func(o test) bool { return o.name == t.name && path.Dir(o.file) == path.Dir(t.file) }
		if slices.ContainsFunc(old, isSame) {
			continue
		}

		list := &s.Tests
		if part := s.partOf(t); part != nil {
			list = &part.Tests
		}

		pkg := "./" + path.Join(s.To.Name, path.Dir(t.file))
		i := slices.IndexFunc(*list, func(tests Tests) bool { return tests.Package == pkg })
		if i < 0 {
			i = len(*list)
			*list = append(*list, Tests{Package: pkg})
		}
		(*list)[i].Names = append((*list)[i].Names, t.name)
	}
}

// partOf returns the part that adds the most lines to what a test is named after, or nil if no part adds any. For
// TestCommit_NeedsMajority in raft/log_test.go, that's the first of these that changes: the file raft/commit.go, a
// function or type commit or handleCommit in raft/log.go, all of raft/log.go. The same goes for
// raft/log_internal_test.go.
func (s *Step) partOf(t test) *Part {
	dir, topic := path.Dir(t.file), topicOf(t.name)
	tested := strings.TrimSuffix(strings.TrimSuffix(t.file, "_test.go"), "_internal") + ".go"
	if name := path.Base(tested); name == "main.go" || name == "node.go" {
		return nil // these files put the parts together
	}

	inTopicFile := func(file string, _ Line) bool { return strings.EqualFold(file, path.Join(dir, topic+".go")) }
	inTopicDeclaration := func(file string, line Line) bool {
		name := line.Declaration[strings.Index(line.Declaration, ".")+1:]
		return file == tested && strings.EqualFold(strings.TrimPrefix(name, "handle"), topic)
	}
	inTestedFile := func(file string, _ Line) bool { return file == tested }

	for _, isTested := range []func(string, Line) bool{inTopicFile, inTopicDeclaration, inTestedFile} {
		var best *Part
		most := 0
		for i, part := range s.Parts {
			if lines := part.countAdded(isTested); lines > most {
				best, most = &s.Parts[i], lines
			}
		}
		if best != nil {
			return best
		}
	}
	return nil
}

// countAdded counts the lines that a part adds, if counts accepts them.
func (p Part) countAdded(counts func(file string, line Line) bool) int {
	added := 0
	for _, file := range p.Files {
		for _, line := range slices.Concat(file.Hunks...) {
			if line.Kind == Added && counts(file.Path, line) {
				added++
			}
		}
	}
	return added
}

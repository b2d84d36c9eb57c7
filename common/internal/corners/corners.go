// Package corners implements "make test STAGE=n", which presents a stage's tests as a list of corner cases.
//
// Each test starts by stating the rule that it checks. Tests are grouped under headings, which are one-line comments
// surrounded by blank lines:
//
//	// Who gets a vote (Figure 2, RequestVote).
//
//	func TestVote_OnePerTerm(t *testing.T) {
//		must := rule.New(t, "a node has one vote per term (§5.2)")
//
// A heading that begins with "Our design: " marks choices that another correct Raft implementation could make
// differently.
package corners

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/internal/stages"
)

// A Case describes a test function and the rule that it checks.
type Case struct {
	File    string // relative to the stage, such as "raft/election_test.go"
	Line    int
	Name    string // such as "TestVote_OnePerTerm"
	Rule    string // "" if the test doesn't start with a rule
	Heading string // without the final period; "" if there is no heading
	Design  bool   // whether it checks one of our design choices rather than a rule of Raft
}

// A Group holds the cases in one package that share a heading.
type Group struct {
	Heading string
	Cases   []Case
}

// Rules is the title of the section that lists the rules of Raft.
const Rules = "The rules of Raft"

// Section returns the title of the section that the group belongs to.
func (g Group) Section() string {
	switch c := g.Cases[0]; {
	case c.Design:
		return "Our design choices in the core"
	case c.id().dir == "raft":
		return Rules
	case c.id().dir == ".":
		return "The whole program"
	default:
		return "Package " + c.id().dir
	}
}

// An id identifies a test across stages, even if it moves to another file.
type id struct{ dir, name string }

func (c Case) id() id { return id{dir: path.Dir(c.File), name: c.Name} }

// New returns the cases that are new in the later stage, in reading order. For the first stage, pass the zero Stage as
// earlier.
func New(earlier, later stages.Stage) ([]Group, error) {
	cases, err := Read(later)
	if err != nil {
		return nil, err
	}
	var old []Case
	if earlier != (stages.Stage{}) {
		if old, err = Read(earlier); err != nil {
			return nil, err
		}
	}

	var groups []Group
	for _, c := range cases {
		if slices.ContainsFunc(old, func(o Case) bool { return o.id() == c.id() }) {
			continue
		}
		i := slices.IndexFunc(groups, func(g Group) bool {
			return g.Heading == c.Heading && g.Cases[0].id().dir == c.id().dir
		})
		if i < 0 {
			i = len(groups)
			groups = append(groups, Group{Heading: c.Heading})
		}
		groups[i].Cases = append(groups[i].Cases, c)
	}
	return groups, nil
}

// packages lists a stage's directories in reading order, from the algorithm to the whole program.
var packages = []string{"raft", "naive", "storage", "kv", "server", "client", "api", "."}

// supporting lists the files that mostly test defaults, validation, limits and tools, rather than a stage's own idea.
var supporting = []string{
	"raft/sim_test.go", "raft/raft_test.go", "raft/internal_test.go",
	"server/messages_test.go", "server/server_test.go", "server/local_test.go", "server/trace_test.go", "main_test.go",
}

// Read returns all of a stage's cases in reading order. They're sorted by package, then with Raft's rules ahead of our
// design choices, and then by where the file under test appears in the stage's outline. Supporting files come last.
func Read(s stages.Stage) ([]Case, error) {
	files, err := stages.ReadTree(s.Dir)
	if err != nil {
		return nil, err
	}

	var cases []Case
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.HasSuffix(name, "_test.go") {
			cases = append(cases, casesIn(name, files[name])...)
		}
	}

	outline, _ := stages.ReadFile(filepath.Join(s.Dir, "..", s.Outline())) // the first stage has no outline
	slices.SortStableFunc(cases, func(a, b Case) int {
		return slices.Compare(a.place(string(outline)), b.place(string(outline)))
	})
	return cases, nil
}

// place returns the case's sort key. A file like raft/snapshot_send_test.go counts as testing raft/snapshot.go, and
// sorts after raft/snapshot_test.go.
func (c Case) place(outline string) []int {
	design := 0
	if c.Design {
		design = 1
	}
	words := strings.Split(c.File, "_")
	before, _, _ := strings.Cut(outline, "\nin "+words[0]+".go")
	return []int{slices.Index(packages, c.id().dir), design, slices.Index(supporting, c.File), len(before), len(words)}
}

var heading = regexp.MustCompile(`\n\n// (.*)\.\n\n`)

func casesIn(name string, text []byte) []Case {
	// Ignore syntax errors, which the compiler will report.
	file, _ := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)

	var cases []Case
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok || f.Recv != nil || !strings.HasPrefix(f.Name.Name, "Test") || f.Name.Name == "TestMain" {
			continue
		}

		above := string(text[:f.Pos()-file.FileStart])
		c := Case{File: name, Line: strings.Count(above, "\n") + 1, Name: f.Name.Name, Rule: ruleOf(f.Body)}
		for _, match := range heading.FindAllStringSubmatch(above, -1) {
			c.Heading = match[1]
		}
		c.Design = strings.HasPrefix(c.Heading, "Our design: ")
		cases = append(cases, c)
	}
	return cases
}

// ruleOf returns the rule declared by the first statement in body, or "". If that statement contains a function
// literal, as a call to synctest.Test does, it looks at the literal's first statement.
func ruleOf(body *ast.BlockStmt) (rule string) {
	if body == nil || len(body.List) == 0 {
		return ""
	}

	ast.Inspect(body.List[0], func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncLit:
			rule = cmp.Or(rule, ruleOf(node.Body))
			return false
		case *ast.CallExpr:
			namesRule := slices.Contains([]string{"rule.New", "rule.Tell", "rule.Is"}, types.ExprString(node.Fun))
			if namesRule && len(node.Args) == 2 {
				rule = cmp.Or(rule, literal(node.Args[1]))
			}
		}
		return true
	})
	return rule
}

// literal evaluates a string literal or a concatenation of literals. Any other expression counts as "".
func literal(e ast.Expr) (value string) {
	switch e := e.(type) {
	case *ast.BasicLit:
		value, _ = strconv.Unquote(e.Value)
	case *ast.BinaryExpr:
		value = literal(e.X) + literal(e.Y)
	}
	return value
}

// Problems reports tests that have no heading, no rule, or the same rule as another test in their package. It also
// reports tests that vanish from one stage to the next.
func Problems(w stages.Workbook) ([]string, error) {
	var problems []string
	var earlier []Case
	for _, s := range w.Stages {
		cases, err := Read(s)
		if err != nil {
			return nil, err
		}

		problems = append(problems, vanished(earlier, cases, s)...)
		earlier = cases

		for i, c := range cases {
			report := func(problem string) {
				problems = append(problems, fmt.Sprintf("%s/%s: %s %s", s.Name, c.File, c.Name, problem))
			}
			isTwin := func(o Case) bool { return o.Rule == c.Rule && o.id().dir == c.id().dir }
			twin := slices.IndexFunc(cases[:i], isTwin)

			switch {
			case c.Rule == "":
				report(`must begin with its rule, as in rule.Is(t, "a node has one vote per term (§5.2)")`)
			case twin >= 0:
				report("has the same rule as " + cases[twin].Name)
			case c.Heading == "":
				report(`needs a heading above it, such as "// Who gets a vote." between blank lines`)
			}
		}
	}
	return problems, nil
}

// retired lists the tests that each stage drops on purpose.
var retired = map[int][]string{
	2: {
		"TestServeRequests_ReturnsWhyItEnds",  // only for an exercise; the TestConn tests check the same rules
		"TestLab_LosesResponseAfterLongBreak", // chapter 1's first experiment, at a reader's pace
	},
	3: {
		// Only for stage 2's exercises.
		"TestApply_AnswersOnlyItsOwnClient", "TestApply_NeedsNoWaitingClient", "TestWrite_HoldsAndReleasesLock",
		"TestWrite_ProposesEncodedCommand", "TestWrite_WaitsBeforeEntryIsApplied",
		"TestWrite_RespondsAfterWaiting", "TestWrite_HoldsLockAfterWaiting",
		// The log fixes the faults that these show.
		"TestFollower_MissesWritesWhileDown", "TestRead_IsNotLinearizableAfterRestart",
		"TestWrite_StaysOnSomeNodesAfterTimeout", "TestApply_IgnoresOtherCommands",
	},
	5: { // elections replace manual failover
		"TestFailover_ChecklistKeepsAllWrites", "TestFailover_StallIsExplained", "TestLead_EachTermHasOneOwner",
		"TestLead_OnLeaderStartsNewTerm", "TestLead_TakesNextOwnTerm", "TestLead_TermMustExceedDeadLeaders",
		"TestSim_SafeFailoverKeepsAllProperties", "TestSim_UnsafeFailoverLosesWrites", "TestTick_FollowerDoesNothing",
		"TestFailover_RefusedReadIsExplained", "TestFailover_WrongLeaderGetsNoAdvice",
		"TestCluster_ResumesAfterLongPause", // slow, and checks the in-memory lab, so one stage is enough
	},
	6: { // the leader now sends entries while it saves them
		"TestLeader_SendsEntriesAfterItsOwnSync", "TestReady_LeaderSavesEntriesBeforeSending",
	},
	7: {
		"TestNew_DoesNotChangeNodes", // Options.Nodes is gone
		"TestStep_IgnoresStrangers",  // a node now accepts strangers; see TestStep_IgnoresMisaddressedMessages
	},
}

// vanished reports the earlier stage's tests that stage s lacks, unless they're retired or their package is gone.
func vanished(earlier, later []Case, s stages.Stage) (problems []string) {
	for _, c := range earlier {
		hasPackage := slices.ContainsFunc(later, func(o Case) bool { return o.id().dir == c.id().dir })
		hasTest := slices.ContainsFunc(later, func(o Case) bool { return o.id() == c.id() })
		if hasPackage && !hasTest && !slices.Contains(retired[s.Number], c.Name) {
			problems = append(problems, fmt.Sprintf("%s/%s: %s is missing, although the previous stage has it; "+
				"run make carry, or list it as retired in common/internal/corners/corners.go", s.Name, c.File, c.Name))
		}
	}
	return problems
}

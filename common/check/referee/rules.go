package referee

import "fmt"

// The rules of Raft that the referee enforces. Every verdict cites one of them, unless it concerns the core's
// interface.
var (
	saveFirst      = figure2("state", 1, "D§3.8")
	applyCommitted = figure2("all servers", 1, "§5.3")
	adoptTerm      = figure2("all servers", 2, "§5.1")

	alwaysReply   = figure2("followers", 1, "§5.1")
	timeOut       = figure2("followers", 2, "§5.2")
	campaign      = figure2("candidates", 1, "§5.2")
	winMajority   = figure2("candidates", 2, "§5.2")
	followWinner  = figure2("candidates", 3, "§5.2")
	campaignAgain = figure2("candidates", 4, "§5.2")

	sendHeartbeats = figure2("leaders", 1, "§5.2")
	appendCommands = figure2("leaders", 2, "§5.3")
	sendEntries    = figure2("leaders", 3, "§5.3")
	commitMajority = figure2("leaders", 4, "§5.3")
	commitOwnTerm  = figure2("leaders", 4, "§5.4.2")

	rejectOldLeader = figure2("AppendEntries", 1, "§5.1")
	checkPrevious   = figure2("AppendEntries", 2, "§5.3")
	deleteConflicts = figure2("AppendEntries", 3, "§5.3")
	appendMissing   = figure2("AppendEntries", 4, "§5.3")
	commitCovered   = figure2("AppendEntries", 5, "§5.3")

	rejectOldCandidate = figure2("RequestVote", 1, "§5.1")
	voteOnce           = figure2("RequestVote", 2, "§5.2")
	voteUpToDate       = figure2("RequestVote", 2, "§5.4.1")

	appendNoOp  = newRule("leadership", 2, "§8")
	stepDown    = newRule("leadership", 3, "D§6.2")
	readAtIndex = newRule("reads", 1, "§8")
	confirmRead = newRule("reads", 2, "D§6.4")

	installSnapshot = newRule("snapshots", 3, "§7")
)

// RuleNames lists the name of each rule above, such as "AppendEntries 5". "make lint" checks that they all appear in
// common/docs/rules.md, so that no rule is enforced without being taught.
var RuleNames []string

// A rule is a rule of Raft, represented by the citation that verdicts print for it.
type rule struct{ citation string }

// cite formats a verdict and appends the rule's citation.
func (r rule) cite(format string, args ...any) string {
	return fmt.Sprintf(format, args...) + " (" + r.citation + ")"
}

func newRule(group string, number int, section string) rule {
	RuleNames = append(RuleNames, fmt.Sprint(group, " ", number))
	return rule{citation: fmt.Sprintf("%s, rule %d; %s", group, number, section)}
}

func figure2(group string, number int, section string) rule {
	return rule{citation: "Figure 2, " + newRule(group, number, section).citation}
}

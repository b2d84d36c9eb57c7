package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/netfault"
	"raftworkbook/common/lab/wire"
)

// A Row holds one node's data for a table.
type Row struct {
	Node   string
	State  string      // the state of its process
	Status wire.Status // empty if the node doesn't respond
	Log    []string    // its last entries, as INDEX@TERM COMMAND
}

// Status formats the answer to the "status" command.
func Status(stage int, rows []Row, faults []netfault.Fault) string {
	table := statusTable(stage, rows)
	if len(faults) == 0 {
		return table
	}

	var nodes []string
	for _, r := range rows {
		nodes = append(nodes, r.Node)
	}
	return table + "\nfaults: " + asCommands(nodes, faults)
}

// statusTable formats one line for each node, with a dash for any field that the node doesn't report.
func statusTable(stage int, rows []Row) string {
	var columns []column
	for _, c := range statusColumns {
		reports := func(r Row) bool { return c.cell(r.Status) != "" }
		if c.mattersIn(stage) && slices.ContainsFunc(rows, reports) {
			columns = append(columns, c)
		}
	}

	for len(columns) > 0 && !fitsScreen(tabulate(rows, columns)) {
		columns = columns[:len(columns)-1]
	}
	return tabulate(rows, columns)
}

// A column of the status table shows one field.
type column struct {
	heading string
	cell    func(wire.Status) string // empty if the node doesn't report the field
	until   int                      // the first stage that omits this column; 0 if none does
}

func (c column) mattersIn(stage int) bool { return c.until == 0 || stage < c.until }

// statusColumns lists the columns in order of importance. If the table is too wide, columns are dropped from the end.
var statusColumns = []column{
	{heading: "role", cell: func(s wire.Status) string { return text(s.Role) }},
	{heading: "term", cell: func(s wire.Status) string { return text(s.Term) }},
	{heading: "leader", cell: func(s wire.Status) string { return text(s.Leader) }},
	{heading: "last", cell: func(s wire.Status) string { return text(s.LastIndex) }},
	{heading: "commit", cell: func(s wire.Status) string { return text(s.CommitIndex) }},
	{heading: "snap", cell: func(s wire.Status) string { return text(s.SnapshotIndex) }, until: grammar.FirstMembers},
	{heading: "log", cell: func(s wire.Status) string { return kibibytes(s.LogBytes) }, until: grammar.FirstMembers},
	{heading: "keys", cell: func(s wire.Status) string { return text(s.Keys) }, until: grammar.FirstDurable},
}

func tabulate(rows []Row, columns []column) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)

	fmt.Fprint(w, "node\tprocess")
	for _, c := range columns {
		fmt.Fprint(w, "\t", c.heading)
	}

	for _, r := range rows {
		fmt.Fprint(w, "\n", r.Node, "\t", r.State)
		for _, c := range columns {
			fmt.Fprint(w, "\t", cmp.Or(c.cell(r.Status), "-"))
		}
	}

	w.Flush()
	return b.String()
}

// text formats a field as a table cell. A field that is present but empty becomes a dash, so that the leader column
// doesn't disappear while there is no leader.
func text[T any](field wire.Optional[T]) string {
	if !field.Present {
		return ""
	}
	return cmp.Or(OneLine(fmt.Sprint(field.Value)), "-")
}

// kibibytes formats a byte count in KiB for a table cell.
func kibibytes(size wire.Optional[int64]) string {
	if !size.Present {
		return ""
	}
	return fmt.Sprintf("%.1fK", float64(size.Value)/1024)
}

func fitsScreen(table string) bool {
	for line := range strings.SplitSeq(table, "\n") {
		if utf8.RuneCountInString(line) > grammar.ScreenWidth {
			return false
		}
	}
	return true
}

// LogTable shows the terms of the last entries in all logs, with a bar after the last entry that a node knows to be
// committed.
func LogTable(rows []Row) string {
	g := gridFor(rows)
	hasSnapshot := func(r Row) bool { return r.Status.SnapshotIndex.Value > 0 }
	if g.last == 0 && slices.ContainsFunc(rows, hasSnapshot) {
		return `all of the running nodes' entries are in their snapshots; type "log all" to see where those end`
	}
	if g.last == 0 {
		return "no node has reported any log entries"
	}

	lines := []string{g.header()}
	for _, r := range rows {
		lines = append(lines, g.line(r))
	}
	lines = append(lines, "| marks the last entry that a node knows is committed")

	compacted := func(r Row) bool { return r.Status.LastIndex.Value >= uint64(g.first) && r.Terms()[g.first] == "" }
	if slices.ContainsFunc(rows, compacted) {
		lines = append(lines, "blanks at the start of a row are entries that a snapshot has replaced")
	}
	return strings.Join(lines, "\n")
}

// A grid is the layout of the log table.
type grid struct {
	first, last int // the range of log indexes shown
	digits      int // width of the longest index or term
}

// gridFor returns the grid with as many of the last entries as fit on the screen.
func gridFor(rows []Row) (g grid) {
	for _, r := range rows {
		for index, term := range r.Terms() {
			g.last = max(g.last, index)
			g.digits = max(g.digits, len(strconv.Itoa(index)), len(term))
		}
	}

	const room = grammar.ScreenWidth - len("index ") - len("  candidate")
	columns := room / (g.digits + len(" |"))
	g.first = max(1, g.last-columns+1)
	return g
}

func (g grid) header() string {
	line := "index "
	for index := g.first; index <= g.last; index++ {
		line += fmt.Sprintf(" %*d ", g.digits, index)
	}
	return strings.TrimRight(line, " ")
}

func (g grid) line(r Row) string {
	terms := r.Terms()
	line := fmt.Sprintf("%-6s", r.Node)
	for index := g.first; index <= g.last; index++ {
		end := " "
		if uint64(index) == r.Status.CommitIndex.Value {
			end = "|"
		}
		line += fmt.Sprintf(" %*s%s", g.digits, terms[index], end)
	}

	switch role := r.Status.Role.Value; {
	case r.State != Running:
		line += " " + r.State
	case role != "" && role != "follower":
		line += " " + OneLine(role)
	}
	return strings.TrimRight(line, " ")
}

// Terms returns the terms of a node's last entries, by index.
func (r Row) Terms() map[int]string {
	terms := map[int]string{}
	for _, entry := range r.Log {
		position, _, _ := strings.Cut(entry, " ")
		index, term, _ := strings.Cut(position, "@")
		terms[Number(index)] = OneLine(term)
	}
	return terms
}

package grammar

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func threeNodes(stage int) Cluster {
	return Cluster{Stage: stage, Nodes: []string{"n1", "n2", "n3"}, Leader: func() string { return "n2" }}
}

// read parses a whole line into a Call.
func read(text string, cluster Cluster) (Call, error) {
	line, err := Parse(text)
	if err != nil || len(line.Words) == 0 {
		return Call{}, err
	}

	command, err := Find(line.Words[0].Text, cluster.Stage)
	if err != nil {
		return Call{}, err
	}
	return command.Read(line.Words[1:], cluster)
}

func TestRead_FillsInCall(t *testing.T) {
	for text, want := range map[string]Call{
		`put "a b" 1 @leader`:  {Name: "put", Key: "a b", Value: "1", Node: "n2"},
		`put x "@n1"`:          {Name: "put", Key: "x", Value: "@n1"},
		`put x {"a": 1} @n1`:   {Name: "put", Key: "x", Value: `{"a": 1}`, Node: "n1"},
		"put {user:1 {":        {Name: "put", Key: "{user:1", Value: "{"},
		"cas send {a b":        {Name: "cas", Key: "send", Expect: new("{a"), Value: "b"},
		"get {a within 1s":     {Name: "get", Key: "{a", Time: time.Second},
		"put {user}:1 {a}":     {Name: "put", Key: "{user}:1", Value: "{a}"},
		"get x within 1s @n3":  {Name: "get", Key: "x", Time: time.Second, Node: "n3"},
		"cas x absent 1":       {Name: "cas", Key: "x", Value: "1"},
		`cas x "absent" 1`:     {Name: "cas", Key: "x", Expect: new("absent"), Value: "1"},
		"list @n1":             {Name: "list", Node: "n1"},
		"list a /":             {Name: "list", Prefix: "a", Delimiter: "/"},
		`run get "@n1"`:        {Name: "run", Texts: []string{"get", "@n1"}},
		"run put x absent":     {Name: "run", Texts: []string{"put", "x", "absent"}},
		`run cas x "absent" 1`: {Name: "run", Texts: []string{"cas", "x", "absent", "1"}},
		"log n1 5":             {Name: "log", Node: "n1", Count: 5},
		"log all 5":            {Name: "log", Each: []string{"n1", "n2", "n3"}, Count: 5},
		"get x @all":           {Name: "get", Key: "x", Each: []string{"n1", "n2", "n3"}},
		"kill n3,n2 leader":    {Name: "kill", Nodes: []string{"n3", "n2"}},
		"restart n1 among all": {Name: "restart", Nodes: []string{"n1"}, Among: []string{"n1", "n2", "n3"}},
		"trace off":            {Name: "trace", Value: "off"},
		"trace n1":             {Name: "trace", Nodes: []string{"n1"}},
		"reset 3 -a b":         {Name: "reset", Count: 3, Texts: []string{"-a", "b"}},
		"reset -a":             {Name: "reset", Texts: []string{"-a"}},
		"cut client<leader":    {Name: "cut", Links: []Link{{"n2", Client}}},
		"slow n1 n2 1s":        {Name: "slow", Links: []Link{{"n1", "n2"}, {"n2", "n1"}}, Time: time.Second},
		"isolate n1": {Name: "isolate", Groups: [][]string{{"n1"}, {"n2", "n3"}},
			Links: []Link{{"n1", "n2"}, {"n1", "n3"}, {"n2", "n1"}, {"n3", "n1"}}},
		"isolate n2 n3": {Name: "isolate", Groups: [][]string{{"n2", "n3"}, {"n1"}},
			Links: []Link{{"n1", "n2"}, {"n1", "n3"}, {"n2", "n1"}, {"n3", "n1"}}},
		"restart n1 among n1 n2": {Name: "restart", Nodes: []string{"n1"},
			Among: []string{"n1", "n2"}},
		"heal": {Name: "heal"},
		"quit": {Name: "exit"},
	} {
		got, err := read(text, threeNodes(6))
		require.NoError(t, err, text)
		got.Typed = "" // the lab's tests of "retry" check it
		require.Equal(t, want, got, text)
	}
}

func TestRead_KeepsJSONInOnePiece(t *testing.T) {
	for _, requests := range [][]string{
		{`{"id": 2, "op": "get", "key": "x"}`},
		{`{"value":"dark  red"}`},
		{`{ "value": "a} \" => b @n1" }`},
		{`{"id": 1}`, `{"id": 2, "add": [{"id": "n4"} ]}`, `{"id":3}`},
		{`[1, "a b"]`},

		// A malformed request must reach the node too.
		{"nonsense", "{oops}", `{"id": 1}`},
		{`{"id":1`},
		{`{"id": 1, "op": "get"`},
		{`{"id": 1, "op": "get",}`, `{"id": 2}`},
		{`{id: 1, op: "get"}`},
		{`{id:1, op:"get", key:"g"}`, `{id=2, op="get"}`},
		{`{id:1,op:"put",value:"dark red"`},
		{`{'id': 1, 'op': 'get'}`},
		{`{"id": 1}{"id": 2}`},
	} {
		for ending, node := range map[string]string{"": "", " @n2": "n2", " @n2 => ok": "n2"} {
			text := "send " + strings.Join(requests, " ") + ending
			got, err := read(text, threeNodes(2))
			require.NoError(t, err, text)
			require.Equal(t, requests, got.Texts, text)
			require.Equal(t, node, got.Node, text)
		}
	}
}

func TestRead_KeepsMistypedRequestInOnePieceAfterPrefixes(t *testing.T) {
	const request = `{id:1, op:"get"}`
	for _, prefix := range []string{"wait", "after 1s", "after 1s wait"} {
		got, err := read(prefix+" send "+request+" => ok", threeNodes(2))
		require.NoError(t, err, prefix)
		require.Equal(t, []string{request}, got.Texts, prefix)
	}
}

func TestRead_ExplainsMistakes(t *testing.T) {
	for _, c := range []struct{ text, message string }{
		{"frobnicate", `unknown command frobnicate; type "help" to list the commands`},
		{"put x", `put: missing argument; usage: put KEY VALUE [@NODE]; example: put x "good morning"`},
		{"put x 1 2", "put: unexpected argument 2; usage: put KEY VALUE"},
		{"get x n2", "to send the request to a specific node, write @n2"},
		{"put x 1 n2", "to send the request to a specific node, write @n2"},
		{"put n2", "missing argument"},
		{"get x @n9", `there is no node "n9"; the nodes are n1, n2, n3`},
		{"kill", "kill: missing node name; usage: kill NODE...; example: kill leader"},
		{"isolate n1 among n2", "isolate: unexpected argument among n2; usage: isolate NODE..."},
		{"timeout soon", "soon is not a valid duration; try 200ms or 1.5s"},
		{"timeout 0s", "0s is out of range; use 1ms to 1h"},
		{"timeout 61m", "61m is out of range; use 1ms to 1h"},
		{"timeout 1.5ms", "1.5ms is too precise; write it in whole milliseconds"},
		{"wait get x", "wait: can't be used here; usage: wait COMMAND => OUTCOME; example: wait get x => 1"},
		{"after 1s", "after: can't be used here; usage: after TIME COMMAND"},
		{"add n6", "add needs stage 7 or later; this is stage 2"},
		{"cut n1", "n1 is not a valid link; write n1 n2 for both directions, n1>n2 for one, or client<n1"},
		{"cut n1>n1", "n1>n1 is not a valid link"},
		{"heal n3", `n3 is not a valid link; type "heal" by itself to remove all faults`},
		{"heal n1,n2 n3", `type "heal" by itself`},
		{"heal all", `type "heal" by itself`},
		{"cut n1 n4", `there is no node "n4"; the nodes are n1, n2, n3; you can also use "client"`},
		{"slow n1 n2", "n2 is not a valid duration"},
		{"slow n1 n2 -1s", "-1s is out of range; use 1ms to 1h"},
		{"partition all", "a partition needs two groups; example: partition n1,n2 n3,n4,n5"},
		{"reset please", "please is not a valid node count"},
		{"reset -election 1h 3", "unexpected argument 3; usage: reset [COUNT] [FLAG...]; example: reset 3 -election 1h"},
		{"reset -election=1h 3", "unexpected argument 3"},
		{"reset -trace 3", "unexpected argument 3"},
		{"reset 3 election 1h", "unexpected argument election"},
		{"restart n1 among", "restart: missing node name"},
		{`put x "\xe9"`, "is not valid UTF-8"},
		{`put x "C:\dir"`, `write \" for " and \\ for \`},
		{"put x @home", "a key or value that starts with @ must be quoted"},
		{"cas x 'a b'", `use double quotes instead, as in "a b"`},
		{"get x => 1 | stage7-1: 2", "invalid outcome after =>"},
		{"timeout 500us", "in whole milliseconds"},
		{"partition n1,n2 n2,n3", "n2 is in two groups"},
		{"partition n1, n2 n3", "no spaces around its commas"},
		{"kill n1 ,n2", "no spaces around its commas"},
		{`put x 1 {"a": "b c"}`, `put: unexpected argument {"a": "b c"}; usage`},
	} {
		_, err := read(c.text, threeNodes(2))
		require.ErrorContains(t, err, c.message, c.text)
	}
}

func TestRead_SaysThatAtNodeGoesLast(t *testing.T) {
	for _, text := range []string{"get x @n2 within 1s", "put @n2 x 1", "put @n2 x", "list @n2 a", "put x @n2 @n1"} {
		_, err := read(text, threeNodes(4))
		require.ErrorContains(t, err, "@n2 must be the last word", text)
	}
}

func TestRead_TranslatesPromptsWordsAfterRun(t *testing.T) {
	for text, want := range map[string]string{
		"run cas z absent 1":             "run cas -absent KEY NEW",
		"run cas -timeout 1s z absent 1": "run cas -absent KEY NEW",
		"run get x within 1s":            "run get KEY -max-staleness TIME",
		"run put x @n2":                  "-servers ADDRESS",
		"run list @all":                  "-servers ADDRESS",
	} {
		_, err := read(text, threeNodes(4))
		require.ErrorContains(t, err, want, text)
	}

	_, err := read("run cas -absent z absent", threeNodes(4))
	require.NoError(t, err, "this is the client's syntax already")
}

func TestRead_NeverTakesAllForUnknownNode(t *testing.T) {
	for _, text := range []string{"lead all", "transfer all", "put x 1 @all", "send {} @all", "cut n1 all", "heal all>n1"} {
		_, err := read(text, threeNodes(7))
		require.ErrorContains(t, err, `a single node, so it can't be "all"`, text)
	}
}

func TestRead_RejectsWhatItWouldChange(t *testing.T) {
	for text, stage := range map[string]int{
		"log n1 0": 3, "log n1 -5": 3, "log n1 1001": 3, "get x within 500us": 4, "restart n1 among n1": 1,
	} {
		_, err := read(text, threeNodes(stage))
		require.Error(t, err, text)
	}
}

func FuzzRead_KeepsErrorsShort(f *testing.F) {
	for _, before := range []string{"", "kill ", "cut ", "timeout ", `"`} {
		f.Add(before + strings.Repeat("w", 10_000))
	}
	for _, c := range commands {
		f.Add(c.Name)
		f.Add(c.example + " more")
	}

	f.Fuzz(func(t *testing.T, text string) {
		if _, err := read(text, threeNodes(7)); err != nil {
			require.Less(t, len(err.Error()), 1000)
		}
	})
}

func TestHelp_FitsScreen(t *testing.T) {
	for stage := range 8 {
		help := Overview(stage)
		require.Equal(t, stage >= FirstMembers, strings.Contains(help, "replace OLD NEW"))

		lines := strings.Split(help, "\n")
		require.LessOrEqual(t, len(lines), 22) // leaves two of 24 lines for the command and the next prompt
		for _, line := range lines {
			require.LessOrEqual(t, len(line), ScreenWidth, line)
		}
	}
}

func TestHelp_HasValidExamples(t *testing.T) {
	cluster := threeNodes(7)
	cluster.Nodes = append(cluster.Nodes, "n4", "n5")

	for _, c := range commands {
		_, err := read(c.example, cluster)
		require.NoError(t, err, c.example)
		require.LessOrEqual(t, len("  "+c.help), 100, c.help)
	}
}

func TestReport_SaysWhatWasDone(t *testing.T) {
	for text, want := range map[string]string{
		"kill leader":     "killed n2",
		"pause n1,n3":     "paused n1 n3",
		"replace n1 n4":   "replaced n1 with n4",
		"isolate n1":      "isolated n1",
		"partition n1,n2": "partitioned into n1,n2 and n3",
		"cut client<n1":   "dropping messages from n1 to client",
		"slow n1 n2 1s":   "delaying messages between n1 and n2 by 1s",
		"heal":            "healed all links",
	} {
		call, err := read(text, threeNodes(7))
		require.NoError(t, err)
		require.Equal(t, want, call.Report())

		line, err := Parse(text + " => ok")
		require.NoError(t, err)
		require.NoError(t, line.Check(7, want))
		require.Error(t, line.Check(7, "error unavailable"))
	}
}

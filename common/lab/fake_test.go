package lab

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftworkbook/common/node/cli"

	"go.uber.org/goleak"

	"raftworkbook/common/lab/machine"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/host"
	"raftworkbook/common/node/proxy"
)

// TestMain lets the test binary double as the programs that the tests start: a node, a stage's client, or the lab
// command for the stage named in FAKE_STAGE.
func TestMain(m *testing.M) {
	if Child() {
		os.Exit(fakeProgram(host.OS(), os.Args[1:]))
	}
	if stage := os.Getenv("FAKE_STAGE"); stage != "" {
		os.Exit(fakeLab(int(stage[0]-'0'), os.Args[2:]))
	}
	flag.Parse()
	flag.Set("test.parallel", "4") // most tests spend their time waiting for a lab
	goleak.VerifyTestMain(m)
}

// fakeLab runs the lab command with a default of one node.
func fakeLab(stage int, args []string) int {
	s := newSession(machine.OS{}, stage)
	s.interactive = true
	s.opt.Nodes = 1
	return cli.Program{Commands: []cli.Command{s.command()}}.Run(host.OS(), append([]string{"lab"}, args...))
}

// fakeProgram stands in for a stage's program.
func fakeProgram(h *host.Host, args []string) int {
	if args[0] == "node" {
		return fakeNode(h, args[1:])
	}
	return fakeCommand(h, args[0], args[1:])
}

// A fake is a minimal node for testing the lab. It keeps its data in a map, and the leader broadcasts each put without
// waiting for replies. These environment variables change its behavior:
//
//	FAKE_ELECTED  the leader, for stage 5 and later; otherwise a node with a data directory waits for "lead"
//	FAKE_EARLY    a file; the node that manages to delete it starts as if it had already timed out twice
//	FAKE_KEYS     a string to report in the status instead of the number of keys
//	FAKE_STALE    a staleness in milliseconds to report in the status
//	FAKE_OMITS    a field to leave out of the status
//	FAKE_LACKS    an operation to reject as unknown
//	FAKE_GARBLES  an operation, a space, and the bytes to send instead of its response
//	FAKE_CHANGE   how membership changes fail: slow (the first times out), late (additions time out), never (refused)
//
// Sessions are kept only in memory, on the node that opened them. A follower's staleness is the time since it last
// heard from the leader.
type fake struct {
	host *host.Host
	exit chan int // send an exit code here to stop the node

	id, via        string
	clients, peers map[string]string // addresses by node
	file           string

	mu        sync.Mutex
	leader    string
	committed bool // false for commitTime after the node becomes the leader
	term      int
	log       []string
	traced    bool
	snapshot  int // the length of the log at the last snapshot
	data      map[string]string
	sessions  map[uint64]map[uint64]map[string]any // responses by session and sequence number
	told      time.Time
	joining   bool
	changes   int // number of membership changes requested
	identity  *auth.Credentials
}

// commitTime is the delay before a new leader accepts requests.
const commitTime = 50 * time.Millisecond

func fakeNode(h *host.Host, args []string) int {
	flags := flag.NewFlagSet("node", flag.ContinueOnError)
	flags.SetOutput(h.Stderr)
	f := &fake{
		host:      h,
		exit:      make(chan int, 1),
		clients:   map[string]string{},
		peers:     map[string]string{},
		data:      map[string]string{},
		sessions:  map[uint64]map[uint64]map[string]any{},
		committed: true,
		term:      1234,
		told:      time.Now(),
	}

	flags.StringVar(&f.id, "id", "", "")
	flags.StringVar(&f.leader, "leader", "n1", "")
	flags.StringVar(&f.via, "proxy", "", "")
	listen := flags.String("listen", "", "")
	peer := flags.String("peer", "", "")
	cluster := flags.String("cluster", "", "")
	dir := flags.String("data", "", "")
	flags.Duration("heartbeat", 0, "")
	for _, ignored := range []string{"trace", "json", "exit-on-stdin-close"} {
		flags.Bool(ignored, false, "")
	}
	identity := auth.Flags(flags)
	if err := flags.Parse(args); err != nil {
		return 2
	}

	var err error
	f.identity, err = identity.Load()
	if err != nil {
		return f.fail(err)
	}

	if *cluster == "" {
		f.leader = f.id
	}
	if *cluster == "" && *peer != "" {
		*cluster = f.id + "=" + *peer + "/" + *listen
		f.joining = true
	}
	for m := range strings.SplitSeq(*cluster, ",") {
		id, addrs, _ := strings.Cut(m, "=")
		f.peers[id], f.clients[id], _ = strings.Cut(addrs, "/")
	}

	if *dir != "" {
		if err := f.load(*dir); err != nil {
			return f.fail(err)
		}
		f.leader = os.Getenv("FAKE_ELECTED")
		if f.leader != "" {
			f.term = 0
		}
		if err := os.Remove(os.Getenv("FAKE_EARLY")); err == nil {
			f.term += 2
		}
		if f.leader == f.id {
			f.lead()
		}
		if f.joining {
			f.leader = ""
		}
	}
	if os.Getenv("FAKE_SLOW") != "" {
		io.Copy(io.Discard, os.Stdin)
	}

	for _, addr := range []string{*listen, *peer} {
		if addr != "" {
			l, err := h.Listen("tcp", addr)
			if err != nil {
				return f.fail(err)
			}
			go f.accept(f.identity.Listen(l, auth.Options{Log: log.Printf}))
		}
	}

	fmt.Fprintf(h.Stdout, "%s listening on %s\n", f.id, *listen)
	closed := make(chan struct{})
	go func() {
		io.Copy(io.Discard, h.Stdin)
		close(closed)
	}()

	select {
	case code := <-f.exit:
		return code
	case <-closed:
		return 0
	}
}

func (f *fake) fail(err error) (exitCode int) {
	fmt.Fprintln(f.host.Stderr, err)
	return 1
}

func (f *fake) load(dir string) error {
	if err := f.host.Files.Mkdir(dir); err != nil {
		return err
	}
	f.file = filepath.Join(dir, "data")
	file, err := f.host.Files.Open(f.file)
	if err != nil {
		return nil // a new node has no data file
	}
	defer file.Close()

	if err := json.NewDecoder(io.NewSectionReader(file, 0, math.MaxInt64)).Decode(&f.data); err != nil {
		return fmt.Errorf("the data is damaged: %w", err)
	}
	return nil
}

func (f *fake) accept(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go f.serve(conn)
	}
}

func (f *fake) serve(conn net.Conn) {
	defer conn.Close()

	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, wire.MaxLine)
	for lines.Scan() {
		var r struct {
			wire.Request
			Told bool `json:"told"` // set if the leader forwarded the request
		}
		if json.Unmarshal(lines.Bytes(), &r) != nil {
			return // this may be a node from another lab, looking for a former peer
		}
		if err := f.refusal(r.Request); err != nil && !r.Told {
			respond(conn, r.ID, map[string]any{"error": err})
			continue
		}
		if garbled, ok := strings.CutPrefix(os.Getenv("FAKE_GARBLES"), r.Op+" "); ok {
			fmt.Fprint(conn, garbled)
			continue
		}
		if r.Key == "goodbye" {
			respond(conn, 0, map[string]any{"error": wire.Error{Code: "unavailable", Message: "going down"}})
			return
		}

		if r.Op == "append" && r.Key == "late" { // the write is applied, but not in time for the response
			f.once(r.Request, r.Told)
			respond(conn, r.ID, map[string]any{"error": wire.Error{Code: "timeout", Message: "not yet"}})
			continue
		}

		f.await(r.Request)
		respond(conn, r.ID, f.once(r.Request, r.Told))
		if !r.Told && slices.Contains([]string{"put", "lead", "register", "init", "change", "transfer"}, r.Op) {
			f.tell(r.Request)
		}
	}
}

// refusal returns the error with which the node rejects a client's request, or nil if it accepts the request.
func (f *fake) refusal(r wire.Request) *wire.Error {
	f.mu.Lock()
	defer f.mu.Unlock()

	forLeader := []string{"put", "append", "cas", "delete", "register", "change", "transfer"}
	leads := f.id == f.leader && f.committed
	switch {
	case r.Op == os.Getenv("FAKE_LACKS"):
		return &wire.Error{Code: "unknown_op", Message: r.Op}
	case leads || !slices.Contains(forLeader, r.Op):
		return nil
	case f.leader == "" || f.id == f.leader:
		return &wire.Error{Code: "unavailable", Message: "no leader yet"}
	default:
		return &wire.Error{Code: "not_leader", Message: f.id + " only follows", Leader: f.clients[f.leader]}
	}
}

// lead makes this node the leader. The caller must hold f.mu, except during startup.
func (f *fake) lead() {
	f.leader = f.id
	f.committed = false
	time.AfterFunc(commitTime, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.committed = true
	})
}

// add appends an entry to the log. The caller must hold f.mu.
func (f *fake) add(what string) {
	f.log = append(f.log, fmt.Sprintf("%d@%d %s", len(f.log)+1, f.term, what))
}

func respond(conn net.Conn, id uint64, fields map[string]any) {
	fields["id"] = id
	fields["ok"] = fields["error"] == nil
	b, _ := json.Marshal(fields)
	conn.Write(append(b, '\n'))
}

// tell broadcasts a write, a membership change or a change of leader to the other nodes.
func (f *fake) tell(r wire.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch r.Op {
	case "lead":
		r.Key = f.id
	case "init", "change": // send the whole member list
		r.Op = "change"
		r.Key = f.id
		r.Remove = nil
		r.Add = f.members()
		r.MinIndex = uint64(len(f.log))
		r.TimeoutMS = 0
	}

	line, _ := json.Marshal(struct {
		wire.Request
		Told bool `json:"told"`
	}{r, true})
	line = append(line, '\n')
	for id, addr := range f.peers {
		if addr == "" || id == f.id {
			continue
		}
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()

			var conn net.Conn
			var err error
			if f.via != "" {
				conn, err = proxy.Dial(ctx, f.host.Dial, f.via, f.id, addr)
			} else {
				conn, err = f.host.Dial(ctx, "tcp", addr)
			}
			if err != nil {
				return
			}
			conn, err = f.identity.Connect(ctx, conn)
			if err != nil {
				return
			}

			conn.Write(line)
			conn.SetReadDeadline(time.Now().Add(5 * time.Second))
			bufio.NewReader(conn).ReadString('\n')
			conn.Close()
		}()
	}
}

// await waits until the log reaches the request's MinIndex or the request times out.
func (f *fake) await(r wire.Request) {
	deadline := time.Now().Add(time.Duration(r.TimeoutMS) * time.Millisecond)
	for again := time.NewTicker(time.Millisecond); f.index() < r.MinIndex && time.Now().Before(deadline); <-again.C {
	}
}

// index returns the index of the last log entry.
func (f *fake) index() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return uint64(len(f.log))
}

// once applies a request, or repeats the response if it's a retry.
func (f *fake) once(r wire.Request, told bool) (answer map[string]any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if told {
		f.told = time.Now()
	}
	if r.Session != 0 && !told {
		answers, known := f.sessions[r.Session]
		if answers[r.Seq] != nil {
			return maps.Clone(answers[r.Seq])
		}
		if !known || r.Seq < r.Done {
			return map[string]any{"error": wire.Error{Code: "session_expired", Message: "who?"}}
		}
		defer func() { answers[r.Seq] = maps.Clone(answer) }()
	}

	answer = f.apply(r, told)
	answer["index"] = len(f.log)
	if r.Op == "members" { // the fake doesn't log its changes, but each must raise this index, which is never 0
		answer["index"] = 1 + f.changes
	}
	return answer
}

// apply executes a request. The caller holds the lock.
func (f *fake) apply(r wire.Request, told bool) map[string]any {
	if f.traced {
		fmt.Fprintf(f.host.Stderr, "%s arrives\n  a detail of %s\n  another\n", r.Op, f.id)
	}

	old, found := f.data[r.Key]
	switch r.Op {
	case "measure": // an operation that a reader has added
		return map[string]any{"size": len(r.Key)}
	case "describe": // another custom operation, which reports how it was sent
		return map[string]any{"value": fmt.Sprintf("session=%t,concurrent=%t", r.Session != 0, r.Concurrent)}
	case "register":
		f.add("register")
		if !told {
			f.sessions[uint64(len(f.log))] = map[uint64]map[string]any{}
		}
		return map[string]any{"session": len(f.log)}
	case "lead":
		f.term++
		f.leader = r.Key
		if !told {
			f.lead()
		}
		f.add("no-op")
		return map[string]any{"status": f.status()}
	case "snapshot":
		f.snapshot = len(f.log)
		return map[string]any{"status": f.status()}
	case "init":
		f.addMembers(r.Members)
		f.joining = false
		f.lead()
		return map[string]any{"status": f.status()}
	case "members":
		return map[string]any{"members": f.members()}
	case "change":
		return f.change(r, told)
	case "transfer":
		f.term++
		f.leader = r.To
		if f.leader == f.id {
			f.lead()
		}
		return map[string]any{}
	case "log":
		last := f.log[max(f.snapshot, len(f.log)-cmp.Or(r.Limit, 20)):]
		return map[string]any{"log": last}
	case "trace":
		f.traced = *r.Value == "on"
		return map[string]any{}
	case "get":
		age := time.Since(f.told).Milliseconds()
		switch {
		case uint64(len(f.log)) < r.MinIndex:
			return map[string]any{"error": wire.Error{Code: "stale", Message: f.id + " is behind"}}
		case r.MaxStalenessMS != nil && f.id != f.leader && uint64(age) > *r.MaxStalenessMS:
			return map[string]any{"error": wire.Error{Code: "stale",
				Message: fmt.Sprintf("%s is %d ms old", f.id, age)}}
		}
		if r.Key == "pid" {
			return map[string]any{"found": true, "value": fmt.Sprint(os.Getpid())}
		}
		return map[string]any{"found": found, "value": old}
	case "put":
		switch r.Key {
		case "crash":
			fmt.Fprintln(f.host.Stderr, "panic: "+*r.Value+"\n\ngoroutine 1 [running]:")
			f.exit <- 2
			time.Sleep(time.Second) // let the process exit before a response is sent
		case "say":
			fmt.Fprintln(f.host.Stdout, *r.Value)
		case "big":
			return map[string]any{"error": wire.Error{Code: "too_large", Message: "more\nthan \"enough\""}}
		}
		f.set(r.Key, *r.Value)
		f.add("put " + r.Key + "=" + *r.Value)
		return map[string]any{}
	case "append":
		f.set(r.Key, old+*r.Value)
		return map[string]any{"length": len(f.data[r.Key])}
	case "cas":
		matches := !found
		if r.Expect != nil {
			matches = found && old == *r.Expect
		}
		if !matches {
			return map[string]any{"swapped": false, "found": found, "value": old}
		}
		f.set(r.Key, *r.Value)
		return map[string]any{"swapped": true}
	case "delete":
		delete(f.data, r.Key)
		return map[string]any{"found": found}
	case "list":
		return f.list(r)
	case "status":
		return map[string]any{"status": f.status()}
	}
	return map[string]any{"error": wire.Error{Code: "unknown_op", Message: r.Op}}
}

// change applies a membership change. The caller holds the lock.
func (f *fake) change(r wire.Request, told bool) map[string]any {
	f.changes++
	switch why := os.Getenv("FAKE_CHANGE"); {
	case told:
		f.leader = r.Key
		f.joining = false
		clear(f.peers)
		clear(f.clients)
		for uint64(len(f.log)) < r.MinIndex {
			f.add("what was before")
		}
	case (why == "slow" || why == "undone") && f.changes == 1, why == "late" && len(r.Add) > 0:
		return map[string]any{"error": wire.Error{Code: "timeout", Message: "not yet"}}
	case r.AsOf == 0:
		return map[string]any{"error": wire.Error{Code: "bad_request", Message: "no as_of"}}
	case why == "overtaken" && r.AsOf == 1, why == "undone" && f.changes > 1:
		return map[string]any{"error": wire.Error{Code: "outdated", Message: "the membership has changed"}}
	case why == "never":
		return map[string]any{"error": wire.Error{Code: "not_caught_up", Message: "it has not enough"}}
	}

	for _, id := range r.Remove {
		delete(f.peers, id)
		delete(f.clients, id)
	}
	f.addMembers(r.Add)
	return map[string]any{"members": f.members()}
}

func (f *fake) addMembers(added []wire.Member) {
	for _, m := range added {
		f.peers[m.ID] = m.Peer
		f.clients[m.ID] = m.Client
	}
}

func (f *fake) members() []wire.Member {
	var all []wire.Member
	for _, id := range slices.Sorted(maps.Keys(f.peers)) {
		all = append(all, wire.Member{ID: id, Peer: f.peers[id], Client: f.clients[id], State: "voter"})
	}
	return all
}

// status returns the fields of the node's status response. The caller must hold f.mu.
func (f *fake) status() map[string]any {
	last := 1234567
	if f.joining {
		last = 1200
	}
	role := "follower"
	commit := last
	if f.id == f.leader {
		role = "leader"
	}
	if !f.committed {
		commit--
	}

	status := map[string]any{
		"node": f.id, "role": role, "term": f.term, "leader": f.leader, "peers": len(f.peers) - 1,
		"last_index": last, "commit_index": commit, "applied_index": commit, "keys": len(f.data), "clients": 100,
		"id": f.id, "cluster": "fakes",
	}
	if f.joining {
		status["cluster"] = ""
	}
	if keys := os.Getenv("FAKE_KEYS"); keys != "" {
		status["keys"] = keys
	}
	if ms := os.Getenv("FAKE_STALE"); ms != "" {
		status["staleness_ms"] = wording.Number(ms)
	}
	if f.snapshot > 0 {
		status["snapshot_index"] = f.snapshot
		status["log_bytes"] = 4 << 20
	}
	delete(status, os.Getenv("FAKE_OMITS"))
	return status
}

func (f *fake) set(key, value string) {
	f.data[key] = value
	if f.file == "" {
		return
	}

	file, err := f.host.Files.Create(f.file + ".new") // write and rename, so that a kill can't corrupt the file
	if err != nil {
		return
	}
	defer file.Close()
	json.NewEncoder(io.NewOffsetWriter(file, 0)).Encode(f.data)
	f.host.Files.Rename(f.file+".new", f.file)
}

func (f *fake) list(r wire.Request) map[string]any {
	var keys, prefixes []string
	for k := range f.data {
		rest, ok := strings.CutPrefix(k, r.Prefix)
		if !ok {
			continue
		}
		if i := strings.Index(rest, r.Delimiter); r.Delimiter != "" && i >= 0 {
			prefixes = append(prefixes, r.Prefix+rest[:i+len(r.Delimiter)])
			continue
		}
		keys = append(keys, k)
	}

	slices.Sort(keys)
	slices.Sort(prefixes)
	more := len(keys) > 3
	if more {
		keys = keys[:3]
	}
	return map[string]any{"keys": keys, "prefixes": slices.Compact(prefixes), "more": more}
}

// fakeCommand stands in for a stage's client.
func fakeCommand(h *host.Host, name string, args []string) int {
	switch name {
	case "say":
		fmt.Fprintln(h.Stdout, strings.Join(args, "\n"))
	case "servers":
		fmt.Fprintln(h.Stdout, h.Getenv(serversEnv))
	case "cluster":
		fmt.Fprintln(h.Stdout, h.Getenv(clusterEnv))
	case "nothing":
		fmt.Fprintln(h.Stdout)
	case "flood":
		fmt.Fprint(h.Stdout, strings.Repeat("x", maxOutput), "y")
	case "fail":
		fmt.Fprintf(h.Stderr, "%s\nmore\n", strings.Join(args, " "))
		return 2
	case "steps": // print two steps, a second apart, and then behave like the command in args
		server, _, _ := strings.Cut(h.Getenv(serversEnv), ",")
		mark := h.Getenv(cli.StepMarkEnv)
		fmt.Fprintf(h.Stderr, "%s    0 ms  to   %s: get\n%[1]s 1000 ms  from %[2]s: not_leader, ", mark, server)
		time.Sleep(time.Second)
		fmt.Fprintln(h.Stderr, "ask 127.0.0.1:1")
		return fakeCommand(h, args[0], args[1:])
	case "refuse":
		fmt.Fprintln(h.Stderr, "not swapped")
		fmt.Fprintln(h.Stdout, "old")
		return int(cli.No)
	case "fall":
		return 5
	case "hang": // start a child process and wait for it
		child := exec.Command("sleep", "3600")
		child.Start()
		os.WriteFile(args[0], fmt.Appendf(nil, "%d\n", os.Getpid()), 0o644)
		child.Wait()
	}
	return 0
}

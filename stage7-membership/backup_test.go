package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/node/backup"
	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/files"
	"raftworkbook/common/node/host"
	"raftworkbook/stage7-membership/api"
)

// An export is the store at one moment, and an import brings it back.

func TestExport_ShowsOneMomentWhileLeadersDie(t *testing.T) {
	rule.Is(t, "while a token moves between keys and leaders are killed, every export that succeeds shows a state "+
		"that the store had while the export ran")

	synctest.Test(t, func(t *testing.T) {
		l := labtest.Start(t, lab.Options{Stage: stage, Machine: labtest.Machine(t, withoutViolations(t)), Nodes: 3})
		fillPages(t, l)
		c := newClient(l)
		defer c.Close()
		ctx, stop := context.WithCancel(t.Context())
		var mover sync.WaitGroup
		defer mover.Wait()
		defer stop()

		var acknowledged atomic.Int64 // the number of the latest move that is complete
		require.NoError(t, c.Put(t.Context(), tokenKey(0), "0"))
		mover.Go(func() {
			for move := 1; ctx.Err() == nil; move++ {
				require.NoError(t, c.Put(t.Context(), tokenKey(move), strconv.Itoa(move)))
				_, err := c.Delete(t.Context(), tokenKey(move-1))
				require.NoError(t, err)
				acknowledged.Store(int64(move))
				time.Sleep(40 * time.Millisecond)
			}
		})

		name := filepath.Join(t.TempDir(), "backup.jsonl")
		startedOver := 0
		for fatalPage := 1; fatalPage <= pages; fatalPage++ {
			leader, _ := currentLeader(t, l)
			var asked atomic.Int64
			h := watchedHost(l, func(to, sent string) {
				time.Sleep(100 * time.Millisecond) // the token moves several times
				if to != clientAddr(l, leader) || !strings.Contains(sent, `"op":"export"`) {
					return
				}
				if asked.Add(1) == int64(fatalPage) {
					do(t, l, "kill "+leader)
				}
			})

			earliest := int(acknowledged.Load())
			_, stderr, code := output(h, "export", name, "-servers", allServers(l), "-timeout", "2s")
			latest := int(acknowledged.Load()) + 1

			require.Equal(t, cli.Done, code, stderr)
			requireTokenState(t, readExport(t, name), earliest, latest)
			startedOver += strings.Count(stderr, "starting over")
			do(t, l, "restart "+leader)
			time.Sleep(time.Second)
		}
		require.NotZero(t, startedOver, "no export lost its node on the way")
	})
}

func TestExport_BrokenOutputCannotBeImported(t *testing.T) {
	rule.Is(t, "an export to standard output fails if its node dies, and import refuses what it has printed")

	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t)
		fillPages(t, l)
		h := labtest.Host(l)
		var printed strings.Builder
		h.Stderr = new(strings.Builder)
		h.Stdout = writerFunc(func(text []byte) {
			if printed.Len() == 0 {
				do(t, l, "kill n1")
			}
			printed.Write(text)
		})

		require.EqualValues(t, cli.Failed, run(h, []string{"export", "-servers", addr, "-timeout", "2s"}))

		_, stderr, code := importText(l, printed.String())
		require.Equal(t, cli.Failed, code)
		require.Contains(t, stderr, "ends here without its checksum")
	})
}

func TestImport_RestoresEveryByte(t *testing.T) {
	rule.Is(t, "importing an export of a prefix into a new cluster restores exactly those keys and values")

	want := map[string]string{
		"p/":          "",
		"p/a\nb":      "\ufeff two\r\nlines \n",
		"p/\u2028<>&": strings.Repeat("\x00", api.MaxValue), // the longest JSON
		"p/😀":         "\x1b[2J\\\"",
	}
	var text string
	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t)
		do(t, l, "put o before", "put q after")
		c := newClient(l)
		defer c.Close()
		for key, value := range want {
			require.NoError(t, c.Put(t.Context(), key, value))
		}
		text, _, _ = output(labtest.Host(l), "export", "-servers", addr, "-prefix", "p/")
	})

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		stdout, stderr, code := importText(l, text)

		require.Equal(t, cli.Done, code, stderr)
		require.Equal(t, "imported 4 keys\n", stdout)
		c := newClient(l)
		defer c.Close()
		for key, value := range want {
			found, _, err := c.Get(t.Context(), key)
			require.NoError(t, err)
			require.True(t, found == value, "%q", key)
		}
	})
}

func TestImport_WritesNothingFromBadInput(t *testing.T) {
	rule.Is(t, "import checks its whole input before it writes any key")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		_, stderr, code := importText(l, pair("a", "1")+pair("b", strings.Repeat("x", api.MaxValue+1)))

		require.Equal(t, cli.Failed, code)
		require.Contains(t, stderr, "nothing was imported: line 2: the value is 131073 bytes long")
		do(t, l, "get a => absent")
	})
}

func TestImport_OverwritesOnlyWhenTold(t *testing.T) {
	rule.Is(t, "import names each key that has another value and leaves it alone, unless it's given -overwrite")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		do(t, l, "put a newer", "put b 2")
		text := pair("a", "1") + pair("b", "2") + pair("c", "3")

		stdout, stderr, code := importText(l, text)
		require.Equal(t, cli.No, code)
		require.Equal(t, "imported 1 key, and found 1 already present\n", stdout)
		require.Contains(t, stderr, `the key "a" has a different value`)
		do(t, l, "get a => newer", "get c => 3")

		_, stderr, code = importText(l, text, "-overwrite")
		require.Equal(t, cli.Done, code, stderr)
		do(t, l, "get a => 1")
	})
}

func TestImport_CanBeRepeatedAfterFailure(t *testing.T) {
	rule.Is(t, "an import that loses its majority reports an unknown outcome, and finishes when it's run again")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		var text strings.Builder
		for i := range 300 {
			text.WriteString(pair(fmt.Sprint("k", i), "v"))
		}
		do(t, l, "slow n1>n2 100ms", "kill n3")
		time.AfterFunc(250*time.Millisecond, func() { do(t, l, "kill n2") }) // after the session and the first keys

		_, stderr, code := importText(l, text.String(), "-timeout", "2s")
		require.Equal(t, cli.Unknown, code, stderr)

		do(t, l, "restart n2")
		stdout, stderr, code := importText(l, text.String())
		require.Equal(t, cli.Done, code, stderr)
		require.Contains(t, stdout, "already present")
		stdout, _, _ = importText(l, text.String())
		require.Equal(t, "imported 0 keys, and found 300 already present\n", stdout)
	})
}

func TestImport_LeavesNoValueInSession(t *testing.T) {
	rule.Is(t, "a value that import has compared is gone from the log after a delete and a snapshot")

	synctest.Test(t, func(t *testing.T) {
		var disk atomic.Value // the nodes share one
		m := labtest.Machine(t, func(h *host.Host, args []string) int {
			if args[0] == "node" {
				disk.Store(h.Files)
			}
			return run(h, args)
		})
		l := labtest.Start(t, lab.Options{Stage: stage, Machine: m, Nodes: 1})
		do(t, l, "put password hunter2")

		importText(l, pair("password", "other"))
		do(t, l, "delete password", "snapshot n1")

		require.NotContains(t, readLog(t, disk.Load().(files.System), l.Nodes()[0].Dir), "hunter2")
	})
}

func TestExport_ReadsLogWithoutChangingIt(t *testing.T) {
	rule.Is(t, "export -data applies a released log's snapshot and entries, and leaves even a torn file as it is")

	const text = "two\nlines, \"quotes\", <é>"
	log, err := os.ReadFile("server/testdata/released.log")
	require.NoError(t, err)
	log = append(log, "\n\n\ntorn"...) // a torn write in the padding
	dir := t.TempDir()
	path := files.LogPath(dir)
	require.NoError(t, os.WriteFile(path, log, 0o644))
	before, err := os.Stat(path)
	require.NoError(t, err)

	for _, data := range []string{dir, path} {
		name := filepath.Join(t.TempDir(), "backup.jsonl")
		_, stderr, code := output(host.OS(), "export", "-data", data, name)

		require.Equal(t, cli.Done, code, stderr)
		require.Contains(t, stderr, "writes that were never committed")
		require.Equal(t, map[string]string{"a": text, "b": "", "blank": "", "kept": text}, readExport(t, name))
	}
	_, _, code := output(host.OS(), "export", "-data", dir, "-overwrite", path)
	require.Equal(t, cli.Usage, code)

	after, err := os.Stat(path)
	require.NoError(t, err)
	require.True(t, os.SameFile(before, after))
	require.Equal(t, before.Mode(), after.Mode())
	kept, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, log, kept)
}

const pages = 3

// fillPages adds keys between "a" and "z", each of which needs a page of its own in an export.
func fillPages(t *testing.T, l *lab.Lab) {
	c := newClient(l)
	defer c.Close()
	for i := range pages {
		require.NoError(t, c.Put(t.Context(), fmt.Sprint("m", i), strings.Repeat("x", api.MaxValue)))
	}
}

// tokenKey returns the key that holds the token after a move. It alternates between an export's first and last page.
func tokenKey(move int) string { return fmt.Sprintf("%c%d", "az"[move%2], move) }

// requireTokenState checks that store is the state after a move from earliest to latest, or halfway through the next.
func requireTokenState(t *testing.T, store map[string]string, earliest, latest int) {
	t.Helper()
	tokens := map[string]string{}
	for key, value := range store {
		if key[0] != 'm' {
			tokens[key] = value
		}
	}
	require.Len(t, store, pages+len(tokens))

	var states []map[string]string
	for move := earliest; move <= latest; move++ {
		states = append(states,
			map[string]string{tokenKey(move): strconv.Itoa(move)},
			map[string]string{tokenKey(move): strconv.Itoa(move), tokenKey(move + 1): strconv.Itoa(move + 1)})
	}
	require.Contains(t, states, tokens)
}

// watchedHost returns a client's machine that calls beforeSend with everything that it's about to send.
func watchedHost(l *lab.Lab, beforeSend func(to, text string)) *host.Host {
	h := labtest.Host(l)
	h.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := l.Dial(ctx, network, addr)
		return watchedConn{Conn: conn, beforeSend: func(text string) { beforeSend(addr, text) }}, err
	}
	return h
}

type watchedConn struct {
	net.Conn
	beforeSend func(string)
}

func (c watchedConn) Write(b []byte) (int, error) {
	c.beforeSend(string(b))
	return c.Conn.Write(b)
}

func clientAddr(l *lab.Lab, name string) string {
	i := slices.IndexFunc(l.Nodes(), func(n lab.Node) bool { return n.ID == name })
	return l.Nodes()[i].Client
}

type writerFunc func([]byte)

func (f writerFunc) Write(b []byte) (int, error) {
	f(b)
	return len(b), nil
}

func pair(key, value string) string { return fmt.Sprintf(`{"key":%q,"value":%q}`+"\n", key, value) }

func importText(l *lab.Lab, text string, flags ...string) (stdout, stderr string, code cli.Exit) {
	h := labtest.Host(l)
	h.Stdin = strings.NewReader(text)
	return output(h, append([]string{"import", "-servers", allServers(l)}, flags...)...)
}

func readExport(t *testing.T, name string) map[string]string {
	t.Helper()
	file, err := os.Open(name)
	require.NoError(t, err)
	defer file.Close()

	store := map[string]string{}
	r := backup.NewReader(file, backup.Limits{Key: api.MaxKey, Value: api.MaxValue})
	for r.Next() {
		store[r.Pair().Key] = r.Pair().Value
	}
	require.NoError(t, r.Err())
	return store
}

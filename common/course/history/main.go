// This program records what clients see on a running cluster, and checks whether that history is linearizable. It exits
// with status 0 only if it is. The workbook's page common/docs/histories.md explains the method.
//
// Its arguments are the nodes' client addresses, as HOST:PORT. Without any, it uses the lab's usual five.
//
// It sends puts and gets in the workbook's JSON protocol, to keys of its own whose names begin with "history-". It uses
// none of the workbook's packages, so you can copy it and adapt it to another system.
//
// Known limits: a pass vouches only for the reads that were answered. Until the end, the readers watch one key at a
// time, so they miss damage to any other key if it heals before the final reads. A lost write also goes unnoticed if
// the next put replaces it first, or if the only node that lost it fails to answer its final reads.
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

// labServers lists the addresses at which the lab's nodes usually serve clients.
var labServers = []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003", "127.0.0.1:7004", "127.0.0.1:7005"}

const (
	timeout   = time.Second            // for connecting, and again for the response
	maxPause  = 100 * time.Millisecond // between a client's requests
	patience  = 5 * time.Second        // for some node to answer a final read, which may first take an election
	checkTime = 5 * time.Second        // for all keys together

	// The writers move on to a fresh key this often. Nothing overwrites an old key's last write, so if that write is
	// lost, the key's final read will show it. This also keeps the search short, because few unknown outcomes share a
	// key. Every operation touches only one key, so each key's history can be checked by itself.
	timePerKey = time.Second
)

func main() {
	servers := os.Args[1:]
	if len(servers) == 0 {
		servers = labServers
	}
	if err := run(servers); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println("Linearizable.")
}

// run records until the user presses Enter or Ctrl-C. It returns nil if the history passes the check.
func run(servers []string) error {
	listening := 0
	for _, server := range servers {
		if conn, err := net.DialTimeout("tcp", server, timeout); err != nil {
			fmt.Println("Warning:", err) // carry on, since the node may start later
		} else {
			conn.Close()
			listening++
		}
	}
	if listening == 0 {
		return errors.New("nothing is listening; start a cluster, or pass each node's HOST:PORT as an argument")
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	go func() {
		defer stop()
		for !bufio.NewScanner(os.Stdin).Scan() {
			time.Sleep(maxPause) // the input has ended, but in a terminal, Enter may still follow Ctrl-D
		}
	}()

	fmt.Printf("Recording; %d of %d nodes are listening. Press Enter to stop.\n", listening, len(servers))
	r := &recorder{start: time.Now(), histories: make([][]op, 1)}
	r.record(ctx, servers)
	stop() // from here on, Ctrl-C ends the program

	fmt.Println("Waiting for a final read of every key...")
	errUnread := r.finalReads(servers, patience)

	// A violation counts even if some keys are still unread, but a pass doesn't.
	return cmp.Or(judge(r.histories, checkTime), errUnread)
}

// A recorder collects what the clients see.
type recorder struct {
	start time.Time    // all times are measured from here, on the monotonic clock
	puts  atomic.Int64 // numbers the puts, so that each writes a different value

	mu          sync.Mutex
	histories   [][]op // one for each key
	lastWritten int    // the index of the key that the latest acknowledged put wrote
}

// record runs the clients until ctx ends.
//
// Each server has its own clients, because clients that went looking for the leader would soon abandon a deposed one.
// One of them writes and the other reads, so that the reads continue while a put is waiting to time out.
func (r *recorder) record(ctx context.Context, servers []string) {
	var clients sync.WaitGroup
	for client := range 2 * len(servers) {
		server, isWriter := servers[client/2], client%2 == 0
		clients.Go(func() {
			for ctx.Err() == nil {
				r.perform(server, r.chooseKey(isWriter), op{client: client, put: isWriter})
				time.Sleep(rand.N(maxPause))
			}
		})
	}
	clients.Wait()
}

// chooseKey returns the index of the key for a client's next request. The writers follow the clock, but the readers
// follow the acknowledged puts. After an outage, they would otherwise read a key that nobody has written, and even a
// node that had forgotten everything would give the right answer.
func (r *recorder) chooseKey(isWriter bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !isWriter {
		return r.lastWritten
	}
	keyIndex := int(time.Since(r.start) / timePerKey)
	for len(r.histories) <= keyIndex {
		r.histories = append(r.histories, nil)
	}
	return keyIndex
}

// finalReads reads every key once more, because a lost write shows only if somebody reads its key afterwards. It
// returns an error if no server answers for as long as the limit.
//
// The servers may disagree, so each one is asked for key after key, until it fails to answer. If none of them reaches
// the end, they all try again from the first key that is still unread.
func (r *recorder) finalReads(servers []string, limit time.Duration) error {
	firstUnread, lastAnswer := 0, time.Now()
	for firstUnread < len(r.histories) {
		reached := make([]int, len(servers))
		var readers sync.WaitGroup
		for i, server := range servers {
			readers.Go(func() {
				for reached[i] = firstUnread; reached[i] < len(r.histories); reached[i]++ {
					if answered := r.perform(server, reached[i], op{client: 2*i + 1}); !answered {
						return
					}
				}
			})
		}
		readers.Wait()

		if furthest := slices.Max(reached); furthest > firstUnread {
			firstUnread, lastAnswer = furthest, time.Now()
		} else if time.Since(lastAnswer) < limit {
			time.Sleep(maxPause)
		} else {
			return fmt.Errorf("no verdict: no node answered a final read for %v, so a lost write could go unnoticed;\n"+
				"next time, stop the recording only when the cluster can answer a read within %v", limit, timeout)
		}
	}
	return nil
}

// perform sends o to the server, without retrying, and records the outcome. It reports whether o got a result.
func (r *recorder) perform(server string, keyIndex int, o op) (answered bool) {
	key := fmt.Sprintf("history-%d-%d", r.start.UnixNano(), keyIndex) // no earlier run has used this key
	request := map[string]any{"id": 1, "op": "get", "key": key}       // any ID will do, with one request per connection
	if o.put {
		o.value = fmt.Sprint(r.puts.Add(1))
		request = map[string]any{"id": 1, "op": "put", "key": key, "value": o.value}
	}

	o.begin = time.Since(r.start).Nanoseconds()
	result, err := send(server, request)
	o.end = time.Since(r.start).Nanoseconds()

	switch {
	case err == errDefinite:
		return false // it had no effect, and never will
	case err != nil && o.put:
		o.end = never // it may still take effect, at any time
	case err != nil:
		return false // a get without a result tells us nothing
	case !o.put:
		o.value = result
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.histories[keyIndex] = append(r.histories[keyIndex], o)
	if o.put && err == nil {
		r.lastWritten = keyIndex
	}
	return err == nil
}

var errDefinite = errors.New("the request had no effect, and never will")

// send sends one request on a new connection, and returns the value in the response, if any. After any error but
// errDefinite, the outcome is unknown.
func send(server string, request map[string]any) (string, error) {
	conn, err := net.DialTimeout("tcp", server, timeout)
	if err != nil {
		return "", errDefinite // nothing was sent
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(timeout))

	var response struct {
		OK    bool
		Value string
		Error struct{ Code string }
	}
	if err := json.NewEncoder(conn).Encode(request); err != nil {
		return "", err
	}
	if err := json.NewDecoder(conn).Decode(&response); err != nil {
		return "", err
	}

	if response.OK {
		return response.Value, nil
	}
	if response.Error.Code == "not_leader" || response.Error.Code == "unavailable" {
		return "", errDefinite
	}
	return "", errors.New(response.Error.Code)
}

// judge prints a summary of the histories, and returns nil if they pass the check within the given time.
func judge(histories [][]op, limit time.Duration) error {
	all := slices.Concat(histories...)
	var acknowledged, unknowns int
	for _, o := range all {
		if o.end == never {
			unknowns++
		} else if o.put {
			acknowledged++
		}
	}
	fmt.Printf("Recorded %d operations, %d with an unknown outcome.\n", len(all), unknowns)

	deadline := time.Now().Add(limit)
	for _, ops := range histories {
		switch verdict, info := check(withoutUnseenPuts(ops), max(time.Until(deadline), time.Nanosecond)); verdict {
		case porcupine.Illegal:
			// A sandboxed browser can't read the system's temporary directory, so use one below the current directory.
			path, _ := filepath.Abs(fmt.Sprintf(".watch/history-%d.html", rand.Uint32()))
			os.Mkdir(filepath.Dir(path), 0o755) // if there's no directory after these two steps, the next one says so
			if err := porcupine.VisualizePath(model, info, path); err != nil {
				return fmt.Errorf("NOT linearizable, but the drawing couldn't be saved: %w", err)
			}
			return fmt.Errorf("NOT linearizable. To see why, open this file in a browser:\n%s", path)
		case porcupine.Unknown:
			return errors.New("no verdict: the check ran out of time, which proves nothing")
		}
	}

	// A cluster that rejects every put has a linearizable history too, so make sure that there was something to check.
	if acknowledged == 0 {
		return errors.New("no verdict: no put succeeded, so there was nothing to check")
	}
	return nil
}

// This program records what clients see on a running cluster, and checks whether that history is linearizable. It exits
// with status 0 only if it is. The workbook's page common/docs/histories.md explains the method.
//
// Its arguments are the nodes' client addresses, as HOST:PORT. Without any, it uses the lab's usual five.
//
// It sends puts and gets in the workbook's JSON protocol, to keys of its own whose names begin with "history-". It uses
// none of the workbook's packages, so you can copy it and adapt it to another system.
package main

import (
	"bufio"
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
	"time"

	"github.com/anishathalye/porcupine"
)

// labServers lists the addresses at which the lab's nodes usually serve clients.
var labServers = []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003", "127.0.0.1:7004", "127.0.0.1:7005"}

const (
	timeout   = time.Second            // for connecting, and again for the response
	maxPause  = 100 * time.Millisecond // between a client's requests
	checkTime = 5 * time.Second        // for all keys together

	// Porcupine's memory grows with the square of a history's length, so the clients move on to a fresh key after this
	// many operations. Keys don't affect each other, so each key's history can be checked by itself.
	opsPerKey = 500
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
	return judge(record(ctx, servers), checkTime)
}

// A recorder collects what the clients see.
type recorder struct {
	start time.Time // all times are measured from here, on the monotonic clock

	mu        sync.Mutex
	histories [][]op // one for each key; the last key is the one in use
	requests  int
}

// record runs the clients until ctx ends, and returns a history for each key that they used.
//
// Each server has its own clients, because clients that went looking for the leader would soon abandon a deposed one.
// One of them writes and the other reads, so that the reads continue while a put is waiting to time out.
func record(ctx context.Context, servers []string) [][]op {
	r := &recorder{start: time.Now(), histories: make([][]op, 1)}

	var clients sync.WaitGroup
	for client := range 2 * len(servers) {
		server, isWriter := servers[client/2], client%2 == 0
		clients.Go(func() {
			for ctx.Err() == nil {
				r.perform(server, op{client: client, put: isWriter})
				time.Sleep(rand.N(maxPause))
			}
		})
	}
	clients.Wait()
	return r.histories
}

// perform sends o to the server, without retrying, and records the outcome.
func (r *recorder) perform(server string, o op) {
	keyIndex, unique := r.next()
	key := fmt.Sprintf("history-%d-%d", r.start.UnixNano(), keyIndex) // no earlier run has used this key
	request := map[string]any{"id": 1, "op": "get", "key": key}       // any ID will do, with one request per connection
	if o.put {
		o.value = unique
		request = map[string]any{"id": 1, "op": "put", "key": key, "value": o.value}
	}

	o.begin = time.Since(r.start).Nanoseconds()
	result, err := send(server, request)
	o.end = time.Since(r.start).Nanoseconds()

	switch {
	case err == errDefinite:
		return // it had no effect, and never will
	case err != nil && o.put:
		o.end = never // it may still take effect, at any time
	case err != nil:
		return // a get without a result tells us nothing
	case !o.put:
		o.value = result
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.histories[keyIndex] = append(r.histories[keyIndex], o)
}

// next returns the index of the key to use, and a value that no other request has been given.
func (r *recorder) next() (keyIndex int, unique string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.histories[len(r.histories)-1]) >= opsPerKey {
		r.histories = append(r.histories, nil)
	}
	r.requests++
	return len(r.histories) - 1, fmt.Sprint(r.requests)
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
	var puts, gets, unknowns int
	for _, o := range slices.Concat(histories...) {
		switch {
		case o.end == never:
			unknowns++
		case o.put:
			puts++
		default:
			gets++
		}
	}
	fmt.Printf("Recorded %d operations, %d with an unknown outcome.\n", puts+gets+unknowns, unknowns)

	deadline := time.Now().Add(limit)
	for _, ops := range histories {
		switch verdict, info := check(withoutUnseenPuts(ops), max(time.Until(deadline), time.Nanosecond)); verdict {
		case porcupine.Illegal:
			path := filepath.Join(os.TempDir(), fmt.Sprintf("history-%d.html", rand.Uint32()))
			if err := porcupine.VisualizePath(model, info, path); err != nil {
				return fmt.Errorf("NOT linearizable, but the drawing couldn't be saved: %w", err)
			}
			return fmt.Errorf("NOT linearizable. To see why, open this file in a browser:\n%s", path)
		case porcupine.Unknown:
			return errors.New("no verdict: the check ran out of time, which proves nothing")
		}
	}

	// A cluster that never answers has a linearizable history too, so make sure that there was something to check.
	if puts == 0 || gets == 0 {
		return fmt.Errorf("no verdict: %d puts and %d gets succeeded, but the check needs both", puts, gets)
	}
	return nil
}

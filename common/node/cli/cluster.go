package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/node/neterr"
)

// One stray node in a list of servers would otherwise take a share of the commands, and two clients could hold one
// lock. A command without a cluster ID therefore asks every server which cluster it belongs to.
const (
	// surveyGrace is how long a survey waits for the other servers after the first has answered. It can't wait for all
	// of them, because a cluster must keep working while one of its nodes hangs.
	surveyGrace = 100 * time.Millisecond
	// surveyPause is the time between two attempts to connect to a server that is down.
	surveyPause = 50 * time.Millisecond
	// maxStatus bounds the length of a status response, in bytes.
	maxStatus = 64 << 10
)

// forOneNode lists the operations that concern a single server, whatever its cluster. readOnly lists the other
// operations that change nothing.
var (
	forOneNode = []string{"status", "lead", "log", "trace"}
	readOnly   = []string{"get", "list", "members"}
)

// mayMixClusters reports whether the command could end up using either of two clusters.
func (c *Client) mayMixClusters() bool {
	hasClusterIDs := c.tlsFlags != nil // set by IdentityFlags
	return hasClusterIDs && c.Cluster == "" && len(c.Servers) > 1 && !slices.Contains(forOneNode, c.Command.Name)
}

// OneCluster returns the ID of the cluster that the command must use, or "" if any will do. It fails if the servers
// belong to different clusters, or if none of them answers. Call it before sending anything that may change a cluster.
func (c *Client) OneCluster(ctx context.Context) (string, error) {
	if !c.mayMixClusters() {
		return c.Cluster, nil
	}
	if c.Tracef != nil {
		c.Tracef("checking that the servers belong to one cluster")
	}

	clusters, err := c.survey(ctx)
	if err != nil {
		return "", err
	}
	return clusters.only()
}

// sendToOneCluster sends a request, unless the servers belong to different clusters.
func (c *Client) sendToOneCluster(ctx context.Context, send Send, request []byte) (response []byte, err error) {
	if !c.mayMixClusters() {
		return send(ctx, c.Servers, request)
	}
	if slices.Contains(readOnly, c.Command.Name) {
		return c.readDuringSurvey(ctx, send, request)
	}

	// An invalid request must be reported as such, and immediately, even if no server is up.
	ended, end := context.WithCancel(ctx)
	end()
	_, err = send(ended, c.Servers, request)
	if _, isInvalid := errors.AsType[usageError](err); isInvalid {
		return nil, err
	}

	c.Cluster, err = c.OneCluster(ctx)
	if err != nil {
		return nil, err
	}
	return send(ctx, c.Servers, request)
}

// readDuringSurvey saves a round trip by sending a read while the survey runs. It discards the response if the servers
// turn out to belong to different clusters.
func (c *Client) readDuringSurvey(ctx context.Context, send Send, request []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var clusters serversByCluster
	var surveying sync.WaitGroup
	surveying.Go(func() {
		clusters, _ = c.survey(ctx) // if no server answers, the read's error says why
		if len(clusters) > 1 {
			cancel()
		}
	})

	response, err := send(ctx, c.Servers, request)
	if err != nil {
		cancel()
	}
	surveying.Wait()

	if id := clusterOf(response); id != "" && clusters[id] == nil { // a server that was too slow for the survey
		clusters[id] = []string{"the server that executed the read"}
	}
	if _, mixed := clusters.only(); mixed != nil {
		return nil, mixed
	}
	return response, err
}

// serversByCluster maps each cluster's ID to the addresses of its servers.
type serversByCluster map[string][]string

// only returns the ID of the only cluster, or "" if there is none.
func (s serversByCluster) only() (id string, err error) {
	var described []string
	for _, id = range slices.Sorted(maps.Keys(s)) {
		slices.Sort(s[id])
		described = append(described, fmt.Sprintf("%s (%s)", id, strings.Join(s[id], ", ")))
	}
	if len(s) > 1 {
		return "", fmt.Errorf("wrong_cluster: nothing changed, because the servers belong to different clusters: %s; "+
			"choose one with -cluster-id or RAFT_CLUSTER_ID", strings.Join(described, " and "))
	}
	return id, nil
}

// An answer is the result of one attempt to ask a server for its cluster.
type answer struct {
	addr, cluster string
	err           error // why there was no connection
}

// survey asks all servers for their clusters. It fails only if ctx ends before any of them has answered.
func (c *Client) survey(ctx context.Context) (serversByCluster, error) {
	began := time.Now()
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	answers := make(chan answer)
	missing := map[string]error{} // why each server hasn't answered yet
	for _, addr := range c.Servers {
		missing[addr] = errNoResponse
		asking.Go(func() { c.keepAsking(ctx, addr, answers) })
	}

	clusters := serversByCluster{}
	var graceEnds <-chan time.Time // nil until a server has answered
	for graceEnds == nil || mayYetAnswer(missing, time.Since(began)) {
		select {
		case a := <-answers:
			if a.err != nil {
				missing[a.addr] = a.err
				continue
			}
			delete(missing, a.addr)
			if a.cluster != "" {
				clusters[a.cluster] = append(clusters[a.cluster], a.addr)
			}
			if graceEnds == nil {
				graceEnds = time.After(surveyGrace)
			}
		case <-graceEnds:
			return clusters, nil
		case <-ctx.Done():
			return clusters, unanswered(ctx, missing, time.Since(began))
		}
	}
	return clusters, nil
}

var errNoResponse = errors.New("no response")

// mayYetAnswer reports whether any of the missing servers is worth waiting for. One that has just refused a connection
// isn't, unless the others kept us waiting too: then all of them may be starting, as after a power failure.
func mayYetAnswer(missing map[string]error, waited time.Duration) bool {
	for _, err := range missing {
		if err == errNoResponse || waited >= surveyPause {
			return true
		}
	}
	return false
}

// keepAsking reports each attempt to ask a server for its cluster, until the server accepts a connection or ctx ends.
func (c *Client) keepAsking(ctx context.Context, addr string, answers chan<- answer) {
	for {
		a := answer{addr: addr}
		var conn net.Conn
		if conn, a.err = c.Dial(ctx, "tcp", addr); a.err == nil {
			a.cluster = c.askCluster(ctx, conn)
		}
		if ctx.Err() != nil {
			return
		}

		select {
		case answers <- a:
		case <-ctx.Done():
		}
		if a.err == nil {
			return
		}

		select {
		case <-time.After(surveyPause):
		case <-ctx.Done():
			return
		}
	}
}

// askCluster returns the cluster of the server at the other end of conn, and closes conn. If the server rejects us, it
// returns "", because the request that follows will get the same error and explain it.
func (c *Client) askCluster(ctx context.Context, conn net.Conn) string {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	secure, err := c.Credentials.Connect(ctx, conn)
	if err != nil {
		return ""
	}
	io.WriteString(secure, `{"id":1,"op":"status"}`+"\n") // if this fails, so does the read
	line, _ := bufio.NewReader(io.LimitReader(secure, maxStatus)).ReadBytes('\n')
	return clusterOf(line)
}

// clusterOf returns the cluster that a response came from, or "".
func clusterOf(line []byte) string {
	var r struct {
		Cluster string `json:"cluster"`
	}
	json.Unmarshal(line, &r) // on error, there is no cluster
	return r.Cluster
}

// unanswered returns the error for a survey that ctx has ended, in the style of the client's own errors.
func unanswered(ctx context.Context, missing map[string]error, waited time.Duration) error {
	after := waited.Round(time.Millisecond).String()
	if errors.Is(ctx.Err(), context.Canceled) {
		after += ": interrupted"
	}

	servers := map[string][]string{} // by problem
	for _, addr := range slices.Sorted(maps.Keys(missing)) {
		problem := missing[addr].Error()
		if neterr.IsRefused(missing[addr]) {
			problem = "connection refused"
		}
		servers[problem] = append(servers[problem], addr)
	}

	message := fmt.Sprintf("unavailable: not sent: the servers didn't respond in time (gave up after %s)", after)
	for _, problem := range slices.Sorted(maps.Keys(servers)) {
		message += "; " + strings.Join(servers[problem], ", ") + ": " + problem
	}
	return errors.New(message)
}

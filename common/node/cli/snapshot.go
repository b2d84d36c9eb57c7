package cli

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
)

// catchUpPause is the time between two looks at a server that hasn't applied the earlier writes yet.
const catchUpPause = 50 * time.Millisecond

// snapshotAll makes every server take a snapshot that covers all the writes that were acknowledged before the command
// began. A value that had been deleted or overwritten by then is gone from their logs afterwards. It returns the first
// server's response, or an error that names each server that it missed.
func (c *Client) snapshotAll(ctx context.Context, send Send, request []byte) ([]byte, error) {
	// Any linearizable read will do, because its index covers every acknowledged write.
	line, err := c.sendToOneCluster(ctx, send, []byte(`{"id":1,"op":"list","limit":1}`))
	if err != nil {
		return nil, fmt.Errorf("no snapshot was taken, because it takes a leader to know which writes it must cover: %w", err)
	}
	var read struct {
		Index uint64 `json:"index"`
	}
	if err := json.Unmarshal(line, &read); err != nil {
		return nil, err
	}

	responses := make([][]byte, len(c.Servers))
	errs := make([]error, len(c.Servers))
	var asking sync.WaitGroup
	for i, addr := range c.Servers {
		asking.Go(func() {
			errs[i] = awaitApplied(ctx, send, addr, read.Index)
			if errs[i] == nil {
				responses[i], errs[i] = send(ctx, []string{addr}, request)
			}
		})
	}
	asking.Wait()

	var missed []string
	for i, err := range errs {
		if err != nil {
			missed = append(missed, fmt.Sprintf("%s: %v", c.Servers[i], err))
		}
	}
	if missed != nil {
		return nil, fmt.Errorf("%d of %d servers may lack the snapshot, and keep old values in their logs; %s",
			len(missed), len(c.Servers), strings.Join(missed, "; "))
	}
	return responses[0], nil
}

// awaitApplied waits until the server at addr has applied the entry at index.
func awaitApplied(ctx context.Context, send Send, addr string, index uint64) error {
	var behind error
	for {
		line, err := send(ctx, []string{addr}, []byte(`{"id":1,"op":"status"}`))
		if ctx.Err() != nil && behind != nil {
			return behind
		}
		if err != nil {
			return err
		}

		var r struct {
			Status struct {
				AppliedIndex uint64 `json:"applied_index"`
			} `json:"status"`
		}
		if err := json.Unmarshal(line, &r); err != nil {
			return err
		}
		if r.Status.AppliedIndex >= index {
			return nil
		}
		behind = fmt.Errorf("it has only applied the entries up to %d, and not yet %d", r.Status.AppliedIndex, index)

		select {
		case <-time.After(catchUpPause):
		case <-ctx.Done():
		}
	}
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json"
)

// pageSize is the number of keys that list asks for at a time. A server may send fewer, if they are long.
const pageSize = 10_000

// A listing is the response to a list request, or the responses to several that have been joined.
type listing struct {
	ID          int      `json:"id"`
	OK          bool     `json:"ok"`
	Keys        []string `json:"keys"`
	Prefixes    []string `json:"prefixes,omitempty"`
	More        bool     `json:"more,omitzero"`
	Index       uint64   `json:"index,omitzero"`
	StalenessMS *uint64  `json:"staleness_ms,omitzero"`
	Cluster     string   `json:"cluster,omitzero"`
	Rest        Fields   `json:",embed,inline"`
}

// list fetches one page after another, until it has r.Limit names or, if that's 0, all of them. It returns them as one
// response, so a command that fails on the way prints none.
func (c *Client) list(ctx context.Context, send Send, r request) ([]byte, error) {
	limit := r.Limit
	var all listing
	for {
		r.Limit = pageSize
		if limit > 0 {
			r.Limit = min(pageSize, limit-all.count())
		}
		line, err := c.sendToOneCluster(ctx, send, r.encode())
		if err != nil && all.count() > 0 {
			err = fmt.Errorf("the list broke off after %d keys, so none are printed: %w", all.count(), err)
		}
		if err != nil {
			return nil, err
		}

		var page listing
		if err := json.Unmarshal(line, &page); err != nil {
			return nil, err
		}
		all.add(page)
		if !page.More || limit > 0 && all.count() >= limit {
			return json.Marshal(all, json.Deterministic(true))
		}

		last := slices.Max(slices.Concat(page.Keys, page.Prefixes, []string{r.After}))
		if last == r.After {
			return nil, errors.New("the server says that there are more keys, but doesn't list them")
		}
		r.After = last
		c.Cluster = page.Cluster // the next page must come from the same cluster
	}
}

func (l *listing) count() uint64 { return uint64(len(l.Keys) + len(l.Prefixes)) }

// add appends the next page. The index and the staleness are upper bounds, so they must hold for every page.
func (l *listing) add(page listing) {
	page.Keys = append(l.Keys, page.Keys...)
	page.Prefixes = append(l.Prefixes, page.Prefixes...)
	page.Index = max(l.Index, page.Index)
	if l.StalenessMS != nil && page.StalenessMS != nil {
		page.StalenessMS = new(max(*l.StalenessMS, *page.StalenessMS))
	}
	*l = page
}

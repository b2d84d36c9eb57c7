package main

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"raftworkbook/stage5-election/api"
	"raftworkbook/stage5-election/client"
)

// copyPage is how many keys copyKeys lists at once.
const copyPage = 100

// runCopy is the copy command.
func runCopy(args []string) error {
	flags := flag.NewFlagSet("copy", flag.ExitOnError)
	from := flags.String("from", "", "`addresses` of the servers to read: A,B,C")
	to := flags.String("to", "", "`addresses` of the servers to write to")
	flags.Parse(args)

	source := client.New(strings.Split(*from, ",")...)
	target := client.New(strings.Split(*to, ",")...)
	defer source.Close()
	defer target.Close()

	copied, err := copyKeys(context.Background(), source, target)
	fmt.Printf("copied %d keys\n", copied)
	return err
}

// copyKeys copies all keys. It misses writes to the source that happen meanwhile.
func copyKeys(ctx context.Context, from, to *client.Client) (copied int, err error) {
	after := ""
	for {
		page, err := from.Do(ctx, api.Request{Op: api.List, After: after, Limit: copyPage})
		if err != nil {
			return copied, err
		}

		for _, key := range page.Keys {
			if err := copyKey(ctx, from, to, key); err != nil {
				return copied, fmt.Errorf("%s: %w", key, err)
			}
			after = key
			copied++
		}
		if !page.More {
			return copied, nil
		}
	}
}

func copyKey(ctx context.Context, from, to *client.Client, key string) error {
	value, found, err := from.Get(ctx, key)
	if err != nil {
		return err
	}
	if !found {
		return nil // deleted since it was listed
	}
	return to.Put(ctx, key, value)
}

package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheck_AgreesWithThePage(t *testing.T) {
	page, err := os.ReadFile("../../docs/histories.md")
	require.NoError(t, err)

	// The page gives its verdict on each timeline in the next bold words that contain "linearizable".
	claim := regexp.MustCompile("(?is)```\r?\n([A-D] +\\|[^`]*)```.*?\\*\\*(not )?linearizable")
	claims := claim.FindAllStringSubmatch(string(page), -1)
	require.Len(t, claims, 5, "the page has four guesses and a false alarm")

	for _, c := range claims {
		timeline, want := c[1], c[2] == ""
		ops := parseTimeline(timeline)
		require.Len(t, ops, strings.Count(timeline, "put")+strings.Count(timeline, "get"), "can't read\n%s", timeline)

		require.Equal(t, want, passes(t, ops), "Porcupine disagrees with the page about\n%s", timeline)
		require.Equal(t, want, linearizable("", ops), "the search disagrees with the page about\n%s", timeline)
	}
}

func TestWithoutUnseenPuts_KeepsTheVerdict(t *testing.T) {
	shortened := 0
	for _, ops := range randomHistories() {
		rest := withoutUnseenPuts(ops)
		if len(rest) < len(ops) {
			shortened++
			require.Equal(t, passes(t, ops), passes(t, rest), list(ops))
		}
	}

	require.Greater(t, shortened, 1000, "the test needs plenty of histories with an unseen put")
}

// timedOutPuts returns n puts that begin at time 0, and whose outcomes are unknown.
func timedOutPuts(n int) (ops []op) {
	for i := range n {
		ops = append(ops, op{put: true, value: fmt.Sprint("late", i), end: never})
	}
	return ops
}

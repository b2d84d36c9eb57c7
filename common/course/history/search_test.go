package main

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
)

// These tests check the function linearizable, whether it's ours or yours.

func TestSearch_JudgesTimelines(t *testing.T) {
	for _, test := range []struct {
		timeline string
		want     bool
		because  string
	}{
		{"", true, "an empty history has nothing to explain"},
		{`
A |-put 1-|
B           |-get → 1-|`, true, "the get returns what the put wrote"},
		{`
A |-put 1-|
B           |-get → 2-|`, false, "nobody wrote 2"},
		{`
A           |-put 1-|
B |-put 2-|
C                     |-get → 2-|`, false, "put 2 ended before put 1 began, so it can't go after it"},
		{`
A |---put 1---|
B       |---put 2---|
C                     |-get → 1-|`, true, "if put 1 doesn't work as the first operation, the search must try put 2"},
		{`
A |-put 1-|
B           |----------put 2----------|
C             |-get → 2-|
D                         |-get → 1-|`, false, "C ended before D began, so the value would have to go back to 1"},
		{`
A |-put 1-?
B           |-put 2-|
C                     |-get → 1-|`, true, "a put with an unknown outcome may take effect at any later time"},
	} {
		ops := parseTimeline(test.timeline)

		got := linearizable("", ops)

		if got != test.want && !slices.Equal(ops, parseTimeline(test.timeline)) {
			t.Error("linearizable changed ops, which it needs again when it backtracks; remove an operation from a copy")
		}
		if got != test.want {
			t.Fatalf("linearizable returned %v, but should return %v, because %s%s", got, test.want, test.because,
				test.timeline)
		}
	}
}

func TestSearch_AgreesWithPorcupine(t *testing.T) {
	verdicts := map[bool]int{}
	for _, ops := range randomHistories() {
		want := passes(t, ops)
		verdicts[want]++

		if got := linearizable("", slices.Clone(ops)); got != want {
			t.Fatalf("linearizable returned %v, but Porcupine says %v for this history, in which the key starts out "+
				"absent:%s", got, want, list(ops))
		}
	}

	require.Greater(t, min(verdicts[true], verdicts[false]), 1000, "the test needs plenty of both verdicts")
}

func BenchmarkSearch(b *testing.B) {
	for _, pairs := range []int{10, 15, 20} {
		b.Run(fmt.Sprint(pairs, "-pairs"), func(b *testing.B) {
			for b.Loop() {
				require.False(b, linearizable("", lateViolation(pairs)))
			}
		})
	}
}

func BenchmarkPorcupine(b *testing.B) {
	for _, pairs := range []int{20, 1000} {
		b.Run(fmt.Sprint(pairs, "-pairs"), func(b *testing.B) {
			for b.Loop() {
				require.False(b, passes(b, lateViolation(pairs)))
			}
		})
	}
}

// lateViolation returns a history with a put, then pairs of overlapping gets that see it, and then a get that doesn't.
func lateViolation(pairs int) []op {
	ops := []op{{put: true, value: "1", begin: 0, end: 1}}
	now := int64(2)
	for range pairs {
		get := op{value: "1", begin: now, end: now + 1}
		ops = append(ops, get, get)
		now += 2
	}
	return append(ops, op{value: "", begin: now, end: now + 1})
}

// passes reports whether Porcupine finds ops linearizable.
func passes(t testing.TB, ops []op) bool {
	verdict, _ := check(ops, time.Minute)
	require.NotEqual(t, porcupine.Unknown, verdict)
	return verdict == porcupine.Ok
}

// randomHistories returns the same small histories every time, shortest first. Operations begin at even times and end
// at odd ones, so it's always clear whether two of them overlap.
func randomHistories() (histories [][]op) {
	random := rand.New(rand.NewPCG(1, 2))
	for length := 1; length <= 7; length++ {
		for range 1000 {
			ops := make([]op, length)
			for i := range ops {
				o := op{client: i, put: random.IntN(2) == 0, value: []string{"1", "2", "3"}[random.IntN(3)]}
				o.begin = 2 * random.Int64N(10)
				o.end = o.begin + 1 + 2*random.Int64N(5)

				switch rare := random.IntN(4) == 0; {
				case rare && o.put:
					o.end = never
				case rare:
					o.value = ""
				}
				ops[i] = o
			}
			histories = append(histories, ops)
		}
	}
	return histories
}

// list describes each operation on a line of its own.
func list(ops []op) string {
	var lines strings.Builder
	for _, o := range ops {
		end := fmt.Sprint("ends at ", o.end)
		if o.end == never {
			end = "never ends"
		}
		fmt.Fprintf(&lines, "\n%-16v  begins at %2d, %s", o, o.begin, end)
	}
	return lines.String()
}

// bar matches an operation in a timeline, once its arrow has been replaced by a one-byte character.
var bar = regexp.MustCompile(`\|-+(put|get >) (\d+)-+([|?])`)

// parseTimeline converts a drawing into a history. Each line is a client, and each column is a moment in time.
func parseTimeline(timeline string) (ops []op) {
	for client, line := range strings.Split(strings.ReplaceAll(timeline, "→", ">"), "\n") {
		for _, span := range bar.FindAllStringIndex(line, -1) {
			match := bar.FindStringSubmatch(line[span[0]:])
			o := op{client: client, put: match[1] == "put", value: match[2], begin: int64(span[0]), end: int64(span[1] - 1)}
			if match[3] == "?" {
				o.end = never
			}
			ops = append(ops, o)
		}
	}
	return ops
}

package trace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNames_TellsApartNodesWithOneName(t *testing.T) {
	const n1, oldN3, newN3 = "n1#1b7e60c2d94fa833", "n3#5f0c9a17e2b4d638", "n3#90d1c4be7a3f2c05"

	for text, want := range map[string]string{
		n1 + " " + oldN3 + ", leaving " + oldN3:  "n1 n3, leaving n3",
		n1 + " " + oldN3 + ", learners " + newN3: "n1 n3#5f0, learners n3#90d",
		"n13#1b7e60c2d94fa833 " + newN3:          "n13 n3",
		"a-n3#1b7e60c2d94fa833 " + newN3:         "a-n3 n3",
	} {
		require.Equal(t, want, Names(text))
		require.Equal(t, want, Names(want), "a second pass must change nothing")
	}
}

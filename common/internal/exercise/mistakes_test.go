package exercise

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTrial_NeedsFailureOfItsOwnStep(t *testing.T) {
	inLog := &catch{step: "log", test: "TestA"}
	for _, tt := range []struct {
		want string
		got  *catch
		ok   bool
	}{
		{"log", inLog, true},
		{"log", nil, false},
		{"repair", inLog, false},
		{"", inLog, true},
		{"", nil, false},
		{allowed, nil, true},
		{allowed, inLog, false},
		{legal, nil, true},
		{legal, inLog, false},
	} {
		line, ok := trial{name: "wrong", want: tt.want}.judge(tt.got)
		require.Equal(t, tt.ok, ok, line)
	}
}

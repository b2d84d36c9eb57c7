package api

import (
	"testing"

	"raftworkbook/common/check/rule"
)

// Definite errors and unknown outcomes.

func TestError_IsDefiniteOnlyWhenCertain(t *testing.T) {
	rule.Is(t, "an error is definite only if its code is known to mean that the request had no effect")

	for _, c := range []struct {
		rule     string
		codes    []string
		definite bool
	}{
		{"a request that was rejected as invalid or too large had no effect",
			[]string{BadRequest, UnknownOp, TooLarge}, true},
		{"a request that no server accepted had no effect", []string{Unavailable}, true},
		{"a request without a response may have been executed", []string{Timeout}, false},
		{"if the client doesn't recognize an error code, it must assume that the request may have been executed",
			[]string{"new_in_a_later_version", ""}, false},
	} {
		for _, code := range c.codes {
			must := rule.New(t, c.rule).Given("code", "%q", code)
			err := &Error{Code: code}
			rule.Equal(must, "Definite", c.definite, err.Definite())
		}
	}
}

package api

import "fmt"

// Error codes. [Error.Definite] says which of them mean that the request had no effect and never will.
const (
	// BadRequest means that the line isn't a request: it's not JSON, or a field is unknown, missing, repeated, of the
	// wrong type or not for this operation.
	BadRequest = "bad_request"
	// UnknownOp means that this stage has no such operation.
	UnknownOp = "unknown_op"
	// TooLarge means that a key, value or line is beyond its limit. After such a line the server closes the connection.
	TooLarge = "too_large"
	// Unavailable means that no server can take the request now.
	Unavailable = "unavailable"
	// NotLeader means that only the leader takes this request. Error.Leader has its address.
	NotLeader = "not_leader"
	// Stale means that this node's store is too stale for the read, or may be.
	Stale = "stale"
	// SessionExpired means that the servers can't tell any more whether they applied this write before. They
	// didn't apply it this time. Whether an earlier attempt was applied is unknown.
	SessionExpired = "session_expired"
	// Timeout means that the outcome is unknown: the request may or may not take effect.
	Timeout = "timeout"
)

// An Error says why a request failed or, with Timeout, why its outcome is unknown.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	// Leader is the leader's address for clients; only with NotLeader, and empty if unknown.
	Leader string `json:"leader,omitempty"`
	// Cause is the client's own reason, such as the end of a context; nil in a response from a server.
	Cause error `json:"-"`
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

func (e *Error) Unwrap() error { return e.Cause }

// Definite reports whether the request had no effect and never will. Unknown codes aren't definite.
func (e *Error) Definite() bool {
	switch e.Code {
	case BadRequest, UnknownOp, TooLarge, Unavailable, NotLeader, Stale:
		return true
	}
	return false
}

// Errorf returns an error with a code and a message for people.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

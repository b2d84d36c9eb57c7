package api

import "fmt"

// Error codes. [Error.Definite] reports whether a code guarantees that the request had no effect and never will.
const (
	// BadRequest means that the line isn't a valid request. For example, it isn't JSON, or a field is unknown, missing,
	// duplicated, of the wrong type or not used by the operation.
	BadRequest = "bad_request"
	// UnknownOp means that this stage has no such operation.
	UnknownOp = "unknown_op"
	// TooLarge means that a key, value or line exceeds its size limit. If it was the line, the server also closes the
	// connection.
	TooLarge = "too_large"
	// Unavailable means that the request can't be served right now, and has had no effect. For example, the client
	// couldn't connect to the server, or the server has too many clients.
	Unavailable = "unavailable"
	// Timeout means that the outcome is unknown: the request may or may not take effect.
	Timeout = "timeout"
)

// An Error describes why a request failed or, for Timeout, why its outcome is unknown.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	// Cause is the underlying client-side error, such as a canceled context. It's nil in a server's response.
	Cause error `json:"-"`
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

func (e *Error) Unwrap() error { return e.Cause }

// Definite reports whether the request had no effect and never will. Unknown codes aren't definite.
func (e *Error) Definite() bool {
	switch e.Code {
	case BadRequest, UnknownOp, TooLarge, Unavailable:
		return true
	}
	return false
}

// Errorf returns an Error with the given code and a formatted, human-readable message.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

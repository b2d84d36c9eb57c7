package api

import "fmt"

// Error codes. All are definite: the request had no effect and never will.
const (
	// BadRequest means that the line isn't a request: it's not JSON, or a field is unknown, missing, repeated, of the
	// wrong type or not for this operation.
	BadRequest = "bad_request"
	// UnknownOp means that this stage has no such operation.
	UnknownOp = "unknown_op"
	// TooLarge means that a key, value or line is beyond its limit. After such a line the server closes the connection.
	TooLarge = "too_large"
	// Unavailable means that the server can't take the request now, because it has too many clients.
	Unavailable = "unavailable"
)

// An Error says why a request failed.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Errorf returns an error with a code and a message for people.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

package api

import "fmt"

// Error codes. All are definite: the request had no effect and never will.
const (
	// BadRequest means that the line isn't a valid request. For example, it isn't JSON, or a field is unknown, missing,
	// duplicated, of the wrong type or not used by the operation.
	BadRequest = "bad_request"
	// UnknownOp means that this stage has no such operation.
	UnknownOp = "unknown_op"
	// TooLarge means that a key, value or line exceeds its size limit. If it was the line, the server also closes the
	// connection.
	TooLarge = "too_large"
	// Unavailable means that the server has too many clients, or that this connection was too slow.
	Unavailable = "unavailable"
)

// An Error describes why a request failed.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Errorf returns an Error with the given code and a formatted, human-readable message.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

package api

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"raftworkbook/common/node/quote"
)

// DecodeRequest decodes and validates one request line. Unlike encoding/json, it rejects unknown and duplicate fields,
// field names in the wrong case, and invalid UTF-8, so that a client's typo can't go unnoticed.
//
// On error, the returned request contains only the ID, so that the server can tell the client which request it
// rejected.
func DecodeRequest(line []byte) (Request, *Error) {
	var r Request
	err := json.Unmarshal(line, &r, json.RejectUnknownMembers(true))
	if err != nil {
		return Request{ID: readID(line)}, Errorf(BadRequest, "%s", explain(err))
	}

	if err := r.Check(); err != nil {
		return Request{ID: r.ID}, err
	}
	if err := r.checkFields(line); err != nil {
		return Request{ID: r.ID}, err
	}
	return r, nil
}

// checkFields rejects fields that the operation would ignore, such as "expect" in a delete. line is the JSON that r was
// decoded from.
func (r *Request) checkFields(line []byte) *Error {
	fields := []struct {
		name  string
		isSet bool // a zero value counts as a missing field
	}{
		{"key", r.Key != ""},
		{"value", r.Value != nil},
		{"expect", r.Expect != nil || expectsNull(line)},
		{"prefix", r.Prefix != ""},
		{"delimiter", r.Delimiter != ""},
		{"after", r.After != ""},
		{"limit", r.Limit != 0},
	}

	for _, field := range fields {
		if field.isSet && !r.uses(field.name) {
			return Errorf(BadRequest, "%s doesn't use %q; leave it out", r.Op, field.name)
		}
	}
	return nil
}

// expectsNull reports whether line contains "expect":null, which looks the same as a missing field once it's decoded.
func expectsNull(line []byte) bool {
	if !bytes.Contains(line, []byte("null")) {
		return false // fast path: most lines don't need to be decoded again
	}
	r := Request{Expect: new("not null")}
	json.Unmarshal(line, &r)
	return r.Expect == nil
}

// readID extracts the ID from an invalid request line. It returns 0 if the ID can't be read.
func readID(line []byte) uint64 {
	var r struct {
		ID uint64 `json:"id"`
	}
	json.Unmarshal(line, &r, jsontext.AllowInvalidUTF8(true)) // even if this fails, it may have decoded the ID
	return r.ID
}

// explain turns a decoding error into a message for the client that doesn't mention Go types.
func explain(err error) string {
	if e, ok := errors.AsType[*json.SemanticError](err); ok && e.JSONPointer != "" {
		field := e.JSONPointer.LastToken()
		switch {
		case e.Err == json.ErrUnknownName:
			return fmt.Sprintf("unknown field %s; the fields are %s", quote.Short(field, 40), fieldNames(e.GoType))
		case e.JSONPointer == "/id":
			return invalidID
		case e.GoType.Kind() == reflect.Uint64:
			return fmt.Sprintf("%q must be a whole number from 0 to 2^64-1", field)
		default:
			return fmt.Sprintf("%q must be a string", field)
		}
	}

	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return fmt.Sprintf("not a JSON object: %v", e.Err)
	}
	return "not a JSON object"
}

// fieldNames lists the JSON names of a struct's fields.
func fieldNames(t reflect.Type) string {
	var names []string
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

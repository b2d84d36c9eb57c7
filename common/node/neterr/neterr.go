// Package neterr classifies network errors portably.
package neterr

import (
	"errors"
	"regexp"
	"syscall"
)

// Windows uses its own error numbers, which errors.Is doesn't match against syscall.ECONNREFUSED and the like. Other
// systems don't use these numbers.
const (
	windowsInUse   syscall.Errno = 10048 // WSAEADDRINUSE
	windowsAborted syscall.Errno = 10053 // WSAECONNABORTED
	windowsReset   syscall.Errno = 10054 // WSAECONNRESET
	windowsRefused syscall.Errno = 10061 // WSAECONNREFUSED
)

// IsInUse reports whether listening failed because another socket already has the address.
func IsInUse(err error) bool {
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, windowsInUse)
}

// IsRefused reports whether a dial failed because nothing is listening on the address.
func IsRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windowsRefused)
}

// IsReset reports whether a read or write failed because the other end closed the connection.
func IsReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) ||
		errors.Is(err, windowsReset) || errors.Is(err, windowsAborted)
}

// addressOrTime matches a word such as 127.0.0.1:49152 or 2026-01-02T15:04:05Z.
var addressOrTime = regexp.MustCompile(`\S*:\d\S*`)

// Fingerprint returns a string by which a log can recognize repeats of an error. It is the error's text without any
// addresses and times, because a port or the current time changes with every attempt.
func Fingerprint(err error) string {
	return addressOrTime.ReplaceAllString(err.Error(), "")
}

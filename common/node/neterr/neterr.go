// Package neterr says why a connection has failed, on any system.
package neterr

import (
	"errors"
	"syscall"
)

// Windows has numbers of its own, which errors.Is doesn't match with syscall.ECONNREFUSED and the like. They mean
// nothing on other systems.
const (
	windowsAborted syscall.Errno = 10053 // WSAECONNABORTED
	windowsReset   syscall.Errno = 10054 // WSAECONNRESET
	windowsRefused syscall.Errno = 10061 // WSAECONNREFUSED
)

// IsRefused reports whether a dial has failed because nothing listens at the address.
func IsRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windowsRefused)
}

// IsReset reports whether a read or a write has failed because the other end has closed the connection.
func IsReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) ||
		errors.Is(err, windowsReset) || errors.Is(err, windowsAborted)
}

//go:build !unix

package machine

import "errors"

var errNotUnix = errors.New("a lab of processes needs Linux, macOS or another Unix")

func (OS) CheckPort(int) error { return errNotUnix }

func (OS) Start(Command) (Process, error) { return nil, errNotUnix }

package machine

import (
	"errors"
	"os/exec"
)

func (OS) CheckPort(int) error { return errors.ErrUnsupported }

func startGroup(*exec.Cmd) (Process, error) { return nil, errors.ErrUnsupported }

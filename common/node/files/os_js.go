package files

import (
	"errors"
	"io"
)

func (OS) Lock(string) (io.Closer, error) { return nil, errors.ErrUnsupported }

func (OS) Rename(string, string) error { return errors.ErrUnsupported }

func (OS) SyncDir(string) error { return errors.ErrUnsupported }

func (file) MayHaveOtherName() bool { return true }

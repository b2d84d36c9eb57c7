//go:build !windows

package prompt

import "os"

func enableEscapes(*os.File) bool { return true }

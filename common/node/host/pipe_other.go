//go:build !unix

package host

func surviveBrokenPipe() {} // only Unix has SIGPIPE

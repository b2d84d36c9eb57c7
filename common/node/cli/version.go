package cli

import (
	"fmt"
	"runtime/debug"
)

// version runs the "version" command.
func (p Program) version(call *Call) error {
	if err := call.Parse(); err != nil {
		return err
	}

	lines := []string{p.Name}
	if build, ok := debug.ReadBuildInfo(); ok {
		lines = append(lines, describeCommit(build.Settings)...)
	}
	if p.LogVersion != 0 {
		lines = append(lines, fmt.Sprintf("log format %d", p.LogVersion))
	}
	if p.Protocol != 0 {
		lines = append(lines, fmt.Sprintf("peer protocol %d", p.Protocol))
	}
	return call.Print(lines...)
}

// describeCommit returns a line about the commit that the program was built from, if Go recorded one. "go build" does
// so in a Git checkout, but "go run" doesn't.
func describeCommit(settings []debug.BuildSetting) []string {
	recorded := map[string]string{}
	for _, s := range settings {
		recorded[s.Key] = s.Value
	}

	switch commit := recorded["vcs.revision"]; {
	case commit == "":
		return nil
	case recorded["vcs.modified"] == "true":
		return []string{"commit " + commit + ", with uncommitted changes"}
	default:
		return []string{"commit " + commit}
	}
}

package lab

import "testing"

func writeScript(t *testing.T, _ string) string {
	t.Skip("Windows can't run a shell script")
	return ""
}

func isAlive(t *testing.T, _ int) bool {
	t.Skip("on Windows, a group can't be found by the number of its first process")
	return false
}

func requireReaped(*testing.T, int) {} // Windows has no zombies

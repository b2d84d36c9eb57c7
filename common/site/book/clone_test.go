package book

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/toolchain"
)

const address = "https://github.com/ada/raft.git"

func TestFrontPage_SaysCloneOnlyWithAddress(t *testing.T) {
	readme, err := os.ReadFile("../../../" + frontPage)
	require.NoError(t, err)

	assert.Contains(t, string(sayHowToClone(readme, address)), "`git clone "+address+"`")
	assert.NotContains(t, strings.ToLower(string(sayHowToClone(readme, ""))), "clon")
}

func TestCloneAddress_ComesFromWorkflowOrGit(t *testing.T) {
	t.Setenv("CLONE_URL", "")
	root := t.TempDir()
	git := func(args ...string) { require.NoError(t, toolchain.Command(t.Context(), root, "git", args...).Run()) }
	assert.Empty(t, cloneAddress(t.Context(), root))

	git("init")
	git("remote", "add", "origin", "git@github.com:ada/raft.git")
	assert.Equal(t, address, cloneAddress(t.Context(), root))

	unpacked := filepath.Join(root, "unpacked")
	require.NoError(t, os.Mkdir(unpacked, 0o755))
	assert.Empty(t, cloneAddress(t.Context(), unpacked), "inside another repository")

	t.Setenv("CLONE_URL", "https://example.org/raft")
	assert.Equal(t, "https://example.org/raft", cloneAddress(t.Context(), root))
}

func TestPublicAddress_HasNothingPrivate(t *testing.T) {
	for remote, want := range map[string]string{
		address: address,
		"https://ada:secret@github.com/ada/raft.git":   address,
		"https://secret@github.com/ada/raft.git?t=a#b": address,
		"git@github.com:ada/raft.git":                  address,
		"ssh://git@github.com:22/ada/raft.git":         address,
		"https://git.example.org:8443/raft":            "https://git.example.org:8443/raft",

		"ada@example.org:/home/ada/raft":           "",
		"/home/ada/raft":                           "",
		"../raft.git":                              "",
		`C:\Users\ada\raft`:                        "",
		"file://example.org/home/ada/raft":         "",
		"http://localhost:3000/ada/raft":           "",
		"http://192.168.1.2/ada/raft":              "",
		"https://ada:se/cret@github.com/ada/raft":  "",
		"https://a.da:12/cret@github.com/ada/raft": "",
		"https://example.org/a;reboot":             "",
	} {
		assert.Equal(t, want, publicAddress(remote), remote)
	}
}

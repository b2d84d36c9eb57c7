// Package labtest runs labs for the stages' tests.
package labtest

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/inmem"
)

// Machine returns a machine in memory, for a test in virtual time. The test ends after the machine's programs.
func Machine(t *testing.T, program inmem.Program) *inmem.Machine {
	m := inmem.New(program, inmem.Seed())
	t.Cleanup(m.Wait)
	return m
}

// Start starts a lab that ends with the test. The test fails if a node crashes.
// With Options.Record, a failure names the recording.
func Start(t *testing.T, opt lab.Options) *lab.Lab {
	t.Helper()
	opt.Out = t.Output()
	l, err := lab.Start(t.Context(), opt)
	require.NoError(t, err)

	t.Cleanup(func() {
		if t.Failed() && opt.Record {
			t.Log(l.SaveRecording())
		}
		require.NoError(t, l.Close())
	})
	return l
}

// Play runs lines as a scene.
func Play(t *testing.T, l *lab.Lab, lines ...string) {
	t.Helper()
	var screen bytes.Buffer
	err := l.Scene(t.Context(), strings.NewReader(strings.Join(lines, "\n")), &screen)
	require.NoError(t, err, "%s", &screen)
}

// PlayScenes plays each file in the directory scenes on a new cluster in memory, as a subtest.
func PlayScenes(t *testing.T, stage int, program inmem.Program) {
	files, err := filepath.Glob("scenes/[^.]*.scene")
	require.NoError(t, err)
	require.NotEmpty(t, files)

	for _, file := range files {
		scene, err := os.ReadFile(file)
		require.NoError(t, err)

		t.Run(strings.TrimSuffix(filepath.Base(file), ".scene"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := Start(t, lab.Options{Stage: stage, Nodes: lab.UsualNodes(stage), Machine: Machine(t, program)})
				Play(t, l, string(scene))
			})
		})
	}
}

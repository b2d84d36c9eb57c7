package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
)

// clusterSize is the number of nodes used for the replicated stages.
const clusterSize = 3

// A server is a system under test: one or more processes that speak the workbook's protocol.
type server struct {
	name string
	// cluster describes how to start the processes. If Dir is set, each start uses a fresh subdirectory of it.
	cluster lab.Options
}

// build compiles the program in the source directory. The program must accept the given stage's flags.
func (r *run) build(ctx context.Context, name, source string, stage int) (server, error) {
	fmt.Fprintln(r.progress, "building", name)
	dir, err := os.MkdirTemp(r.dir, "")
	if err != nil {
		return server{}, err
	}

	cluster := lab.Options{Stage: stage, Bin: toolchain.ProgramFile(dir, "node"), Nodes: 1, Direct: true}
	if stage >= grammar.FirstCluster {
		cluster.Nodes = clusterSize
	}
	if stage >= grammar.FirstDurable {
		cluster.Dir = r.data
	}

	_, err = toolchain.Go{Dir: source}.Output(ctx, "build", "-o", cluster.Bin, ".")
	return server{name: name, cluster: cluster}, err
}

func (r *run) buildStages(ctx context.Context, list []stages.Stage) ([]server, error) {
	var servers []server
	for _, stage := range list {
		s, err := r.build(ctx, stage.Name, stage.Dir, stage.Number)
		if err != nil {
			return nil, err
		}
		servers = append(servers, s)
	}
	return servers, nil
}

// buildRivals builds the servers to compare a stage with: the stores based on hashicorp/raft and etcd's raft or, if
// Base is set, the stage itself at that revision.
func (r *run) buildRivals(ctx context.Context, stage stages.Stage) ([]server, error) {
	if r.Base != "" {
		older, err := r.buildBase(ctx, stage)
		return []server{older}, err
	}

	engine := filepath.Join(r.root, stages.EngineDir)
	baseline, err := r.build(ctx, "hashicorp/raft", filepath.Join(engine, "baseline"), stages.EngineStage)
	if err != nil {
		return nil, toolchain.ExplainStale(ctx, r.root, stages.EngineDir, err)
	}

	etcdRaft, err := r.build(ctx, "etcd's raft", engine, stages.EngineStage)
	etcdRaft.cluster.Flags = []string{"-engine", "etcd-raft"}
	return []server{baseline, etcdRaft}, toolchain.ExplainStale(ctx, r.root, stages.EngineDir, err)
}

// buildBase builds a stage as of revision Base. That version must accept the current flags.
func (r *run) buildBase(ctx context.Context, stage stages.Stage) (server, error) {
	tree := filepath.Join(r.dir, "base")
	if err := r.extractBase(ctx, tree); err != nil {
		return server{}, fmt.Errorf("BASE must be a revision of this clone, such as HEAD~1: %w", err)
	}

	s, err := r.build(ctx, "at "+r.Base, filepath.Join(tree, stage.Name), stage.Number)
	s.cluster.Program = s.cluster.Bin
	s.cluster.RunInit = true
	return s, err
}

// extractBase extracts revision Base into a new directory, without modifying the user's repository.
func (r *run) extractBase(ctx context.Context, tree string) error {
	if err := os.Mkdir(tree, 0o755); err != nil {
		return err
	}

	archive := tree + ".tar"
	for _, args := range [][]string{
		{"git", "archive", "--output", archive, "--end-of-options", r.Base},
		{"tar", "-xf", archive, "-C", tree},
	} {
		output, err := toolchain.Command(ctx, r.root, args[0], args[1:]...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w: %s", args[0], err, strings.TrimSpace(string(output)))
		}
	}
	return nil
}

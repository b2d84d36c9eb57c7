package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
)

// clusterSize is the number of nodes, in the stages that have several.
const clusterSize = 3

// A server is something to measure: one or more processes that speak the workbook's protocol.
type server struct {
	name string
	// cluster says how to start the processes. Each start gets a new directory below its Dir.
	cluster lab.Options
}

// build compiles the program in source, which takes the flags of a stage.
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
		cluster.Dir = dir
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

func (r *run) buildLibraries(ctx context.Context) (baseline, etcdRaft server, err error) {
	engine := filepath.Join(r.root, "common", "engine")
	baseline, err = r.build(ctx, "hashicorp/raft", filepath.Join(engine, "baseline"), stages.EngineStage)
	if err != nil {
		return server{}, server{}, err
	}

	etcdRaft, err = r.build(ctx, "etcd's raft", engine, stages.EngineStage)
	etcdRaft.cluster.Flags = []string{"-engine", "etcd-raft"}
	return baseline, etcdRaft, err
}

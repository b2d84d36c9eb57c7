package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// firstBackupStage is the first stage that has the import and export commands.
const firstBackupStage = 7

var backupSizes = []Dataset{
	{Keys: 100_000, ValueSize: 100},
	{Keys: 1_000_000, ValueSize: 100},
	{Keys: 1000, ValueSize: 100_000},
}

const backupFooter = `
Each row imports new keys into three nodes, and then exports them. All three rates are in keys per second.
Puts come from %d clients, just before the import. Memory is the higher peak of the two commands, in MiB.
`

// scaleBackups measures import and export at each of backupSizes, and prints a row for each.
func (r *run) scaleBackups(ctx context.Context, s server) error {
	fmt.Fprintln(r.out, "\n    keys   value     puts   import   export  memory")
	for _, d := range backupSizes {
		if err := r.measureBackup(ctx, s, d); err != nil {
			return err
		}
	}
	fmt.Fprintf(r.out, backupFooter, scaleClients)
	return nil
}

func (r *run) measureBackup(ctx context.Context, s server, d Dataset) (err error) {
	s.cluster.Nodes = 3
	c, err := s.start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.stop()) }()

	input := filepath.Join(c.dir, "input.jsonl")
	if err := d.writeLines(input); err != nil {
		return err
	}

	few := Dataset{Keys: small.Keys, ValueSize: d.ValueSize}
	puts, err := Workload{Op: "put", Clients: scaleClients, Dataset: few}.measure(ctx, c, scaleLength)
	if err != nil {
		return err
	}
	importing, importMemory, err := s.runClient(ctx, c, "import", input)
	if err != nil {
		return err
	}
	output := filepath.Join(c.dir, "export.jsonl")
	exporting, exportMemory, err := s.runClient(ctx, c, "export", "-prefix", importedPrefix, output)
	if err != nil {
		return err
	}

	keys := float64(d.Keys)
	fmt.Fprintf(r.out, "%8d %7d %8.0f %8.0f %8.0f %7s\n", d.Keys, d.ValueSize, puts.Throughput,
		keys/importing.Seconds(), keys/exporting.Seconds(), mebibytes(max(importMemory, exportMemory)))
	return nil
}

// importedPrefix keeps the imported keys apart from those that the puts have written.
const importedPrefix = "i/"

// writeLines writes the dataset to a file that import can read.
func (d Dataset) writeLines(name string) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}

	out := bufio.NewWriter(file)
	value := strings.Repeat("x", d.ValueSize)
	for i := range d.Keys {
		fmt.Fprintf(out, `{"key":"%s%07d","value":"%s"}`+"\n", importedPrefix, i, value)
	}
	return errors.Join(out.Flush(), file.Close())
}

// runClient runs one of the server's own commands against c. It returns how long that took, and its peak memory.
func (s server) runClient(ctx context.Context, c *cluster, args ...string) (_ time.Duration, memory int64, _ error) {
	cmd := exec.CommandContext(ctx, s.cluster.Bin, args...)
	cmd.Env = append(os.Environ(), "RAFT_SERVERS="+strings.Join(c.Servers(), ","),
		"RAFT_CLUSTER_ID=", "RAFT_TLS_CERT=", "RAFT_TLS_KEY=", "RAFT_TLS_CA=")
	var stderr strings.Builder
	cmd.Stderr = &stderr

	began := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, 0, err
	}
	exited := make(chan error)
	go func() { exited <- cmd.Wait() }()

	for {
		select {
		case err := <-exited:
			if err != nil {
				return 0, 0, fmt.Errorf("%s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
			}
			return time.Since(began), memory, nil
		case <-time.After(20 * time.Millisecond):
			peak, _ := peakMemory(cmd.Process.Pid) // fails if the process has just exited
			memory = max(memory, peak)
		}
	}
}

package files

import (
	"fmt"
	"io"
)

// A witness is the checksum at the start of a line that the node has written and will never change. If it's no longer
// in its place, another program has changed the log, as logrotate's copytruncate does, or cp with a backup. Such a file
// keeps its name and accepts further writes, but a node could never read them back.
type witness struct {
	offset   int64
	checksum string
}

func newWitness(line []byte, offset int64) witness {
	return witness{offset: offset, checksum: string(line[:min(len(line), len(NoChecksum))])}
}

// readWitness returns whatever is now at the given offset.
func (l *LogFile) readWitness(offset int64) (witness, error) {
	line := make([]byte, len(NoChecksum))
	n, err := l.ReadAt(line, offset)
	if err != nil && err != io.EOF {
		return witness{}, err
	}
	return newWitness(line[:n], offset), nil
}

// checkWitnesses returns an error if the header or the last synced record has changed. The header gives away an emptied
// file or another log, and the record gives away an older copy of this one.
func (l *LogFile) checkWitnesses() error {
	for _, want := range []witness{l.header, l.synced} {
		if len(want.checksum) < len(NoChecksum) {
			continue // there is no such line yet
		}

		got, err := l.readWitness(want.offset)
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("%s was emptied or overwritten while the node was running, perhaps by logrotate; %s",
				l.Path(), l.advice.Lost)
		}
	}
	return nil
}

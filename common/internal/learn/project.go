package learn

import (
	"path/filepath"
	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
)

// ProjectFolder returns the folder in which the reader works on the project.
func ProjectFolder(w stages.Workbook, p exercise.Project) string {
	return filepath.Join(w.Root, mine, p.Stage.Name, "raft")
}

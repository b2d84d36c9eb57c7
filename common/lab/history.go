package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wording"
)

// maxHistory is how much of a session "save" can write, in bytes.
const maxHistory = 16 << 20

// history is what "save" writes: this session as the lines of a scene.
type history struct {
	mu   sync.Mutex
	text strings.Builder
}

func (h *history) add(line string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.text.Len() <= maxHistory {
		h.text.WriteString(line + "\n")
	}
}

// sceneLine is a command with its actual outcome. For an error, that is its code.
func (l *Lab) sceneLine(c grammar.Command, line grammar.Line, answer string) string {
	if c.Answer == grammar.Varies || line.After > 0 {
		return line.AsTyped(l.opt.Stage)
	}

	if line.IsOK(answer) {
		answer = "ok" // the rest may name another node or term next time
	}
	if isError(answer) {
		answer, _, _ = strings.Cut(answer, ":")
	}
	if c.Answer == grammar.Lags && l.opt.Stage >= grammar.FirstCluster {
		line.Wait = true // a scene types faster than a person
	}
	return line.WithoutOutcome() + " => " + strings.ReplaceAll(answer, "\n", " ")
}

func (l *Lab) runSave(_ context.Context, call grammar.Call) (string, error) {
	l.history.mu.Lock()
	defer l.history.mu.Unlock()

	if l.history.text.Len() > maxHistory {
		return "", fmt.Errorf("the session is longer than %d MiB, which is too long to save", maxHistory>>20)
	}

	f, err := os.OpenFile(call.Texts[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return "", err
	}

	title := fmt.Sprintf("# A session with stage %d, nodes: %d.\n\n", l.opt.Stage, len(l.initial))
	_, err = f.WriteString(title + l.history.text.String())
	return "saved " + wording.Printable(call.Texts[0]), errors.Join(err, f.Close())
}

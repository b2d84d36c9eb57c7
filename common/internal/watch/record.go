package watch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"

	"raftworkbook/common/internal/linker"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/lab/prompt"
	"raftworkbook/common/web/player"
)

// Record plays the script in a stage, saves the recording as an HTML page, and returns its path. If the script fails
// midway, Record returns both an error and a page that shows the failure.
func (s Script) Record(ctx context.Context, w stages.Workbook, stage stages.Stage) (page string, err error) {
	html, failure := s.Play(ctx, w, stage)
	if html == nil {
		return "", failure
	}

	page = filepath.Join(w.Root, stages.PagesDir, fmt.Sprintf("stage%d-%s.html", stage.Number, s.fullName()))
	if err := stages.WriteFile(page, html); err != nil {
		return "", err
	}
	return page, failure
}

// Play is like Record, but returns the HTML instead of saving it.
func (s Script) Play(ctx context.Context, w stages.Workbook, stage stages.Stage) (html []byte, err error) {
	if s.Kind == Scene {
		return PlayScene(ctx, w, stage, s.File(stage))
	}

	return pageOf(func(dir string) (string, error) {
		pages, err := PlayFigures(ctx, stage, dir, s.Name)
		return pages[s.Name], err
	})
}

// PlayScene is like [Script.Play], but plays an arbitrary scene file. The flags are passed to the lab.
func PlayScene(
	ctx context.Context, w stages.Workbook, stage stages.Stage, file string, flags ...string,
) (html []byte, err error) {
	return pageOf(func(dir string) (string, error) {
		program := linker.Program{Stage: stage}
		memlab, err := linker.Memlab(ctx, w, dir, program)
		if err != nil {
			return "", err
		}

		page := filepath.Join(dir, "recording.html")
		args := append([]string{program.Name(), "-scene", file, "-record", page}, flags...)
		if output, err := toolchain.Command(ctx, "", memlab, args...).CombinedOutput(); err != nil {
			return page, fmt.Errorf("the scene failed: %w\n%s", err, output)
		}
		return page, nil
	})
}

// pageOf calls play with a temporary directory and returns the content of the page that it writes there.
func pageOf(play func(dir string) (file string, err error)) (html []byte, err error) {
	temp, err := stages.TempDir()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)

	played, failure := play(temp)
	html, err = os.ReadFile(played)
	if err != nil {
		return nil, errors.Join(errors.New("nothing was recorded"), failure)
	}
	return html, failure
}

// PlayFigures runs the named golden trace tests in a stage. It returns the paths of their recordings under dir, keyed
// by name.
func PlayFigures(ctx context.Context, stage stages.Stage, dir string, names ...string) (map[string]string, error) {
	var tests []string
	for _, name := range names {
		tests = append(tests, "TestGolden/"+name)
	}
	run, err := toolchain.Go{Dir: stage.Dir}.Test(ctx, "raft", tests, "-artifacts", "-outputdir", dir)
	if err != nil {
		return nil, err
	}

	pages := map[string]string{}
	for _, e := range run.Events {
		if e.Path != "" {
			pages[path.Base(e.Test)] = filepath.Join(e.Path, "recording.html")
		}
	}

	if !run.Passed {
		return pages, fmt.Errorf("the figure's test failed:\n%s", toolchain.WithoutProgress(run.Output()))
	}
	return pages, nil
}

// Open tries to open a page in the browser, without waiting. It ignores errors, because there may be no desktop.
func Open(page string) {
	if !prompt.IsTerminal(os.Stdin) {
		return // don't open a browser when running from a script
	}

	browser(page).Start()
}

// browser returns the command that opens a page. If the browser isn't running yet, this command starts it, so it has to
// survive the Ctrl-C that ends "make read".
func browser(page string) *exec.Cmd {
	cmd := exec.Command(player.Opener(), page)
	toolchain.Detach(cmd)
	return cmd
}

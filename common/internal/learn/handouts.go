package learn

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strings"

	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
)

// refresh updates a generated file in d and tells the reader if the old version was moved aside.
func (s *session) refresh(d directory, name string, content []byte) error {
	kept, err := d.refresh(name, content)
	if kept != "" {
		s.say("%s has been updated. The previous version is now in %s", name, kept)
	}
	return err
}

// refreshStub updates the file in which the reader begins, but only if it's still exactly as we handed it out. Even a
// note in a comment makes the file theirs.
func (s *session) refreshStub(d directory, name string, stub []byte) error {
	old, err := stages.ReadFile(d.abs(name))
	if err != nil {
		return nil // the reader may have renamed the file
	}
	if !bytes.Equal(old, stub) && checksum(old) != d.progress().Stub {
		return nil
	}

	if err := s.refresh(d, name, stub); err != nil {
		return err
	}
	return d.update(func(p *progress) { p.Stub = checksum(stub) })
}

func checksum(content []byte) string {
	return fmt.Sprintf("%x", sha256.Sum256(content))
}

// handOut gives the reader a stub, unless they already have the function, and brings the generated files up to date.
// It only fails if there's no stub to work on.
func (l *lesson) handOut(f folder) error {
	stub, err := f.Blank()
	if err != nil {
		return err
	}
	if err := f.createStub(stub); err != nil {
		return err
	}
	l.report(l.refreshStub(f.directory, f.Name+".go", stub))

	given, err := f.Given()
	if err == nil {
		err = l.refresh(f.directory, givenFile, given)
	}
	l.report(err)
	return nil
}

// showComment prints the function's doc comment if the reader's copy differs, unless this step has already shown it.
func (l *lesson) showComment(f folder) {
	a, _ := f.attempt() // testing will report any error
	comment, _ := a.MissingComment()
	if comment != "" && comment != l.shownComment {
		l.say("The tests go by this doc comment, which differs from the one in your file:\n\n%s", comment)
		l.shownComment = comment
	}
}

// handOut brings given.go up to date. If the reader has no code yet, it also creates or updates raft.go.
func (p *project) handOut() (err error) {
	p.starter, err = p.Starter()
	if err != nil {
		return err
	}
	own, err := p.ownFiles()
	if err != nil {
		return err
	}

	if err := p.session.refresh(p.directory, givenFile, p.starter[givenFile]); err != nil {
		return err
	}
	stub := p.starter[exercise.StubFile]
	if len(own) == 0 {
		if err := p.create(exercise.StubFile, stub); err != nil {
			return err
		}
	}
	p.report(p.refreshStub(p.directory, exercise.StubFile, stub))
	return nil
}

// mentionComments names the functions whose doc comments differ from the reader's copies. It doesn't print them,
// because a reader who writes their own comments would get all of them every time.
func (p *project) mentionComments() error {
	own, _ := p.ownFiles() // testing will report any error
	names, err := p.OtherComments(exercise.Core{Files: own})
	if len(names) > 0 {
		p.say("%s\n", wrap(fmt.Sprintf("The tests go by the doc comments in %s, which differ from yours for %s.",
			exercise.StarterPath, strings.Join(names, ", "))))
	}
	return err
}

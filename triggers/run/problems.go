package run

import (
	"context"
	"fmt"
	iofs "io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/wake"
)

// ownProblems implements wake.ProblemSetter for one run of a function. It collects what the
// function says, which is stored after the run in at most one Tx. That Tx is not the call's, since
// a call that needs a person usually fails or is postponed. It is safe for concurrent use.
type ownProblems struct {
	load   func() ([]funcapi.Problem, error) // nil in a dry run, which begins without problems
	redact func(string) string
	now    time.Time

	mu             sync.Mutex // held during load
	loaded         bool
	loadErr        error
	before, latest []funcapi.Problem
}

func (r *Runner) ownProblems(ctx context.Context, t *fs.Trigger, redact func(string) string, dryRun bool) *ownProblems {
	p := &ownProblems{redact: redact, now: time.Unix(0, r.o.Clock())}
	if !dryRun {
		p.load = func() ([]funcapi.Problem, error) { return registry.Problems(ctx, r.o.Meta, t) }
	}
	return p
}

// SetProblem implements wake.ProblemSetter.
func (p *ownProblems) SetProblem(name, text string) error {
	name = p.redact(name)
	if !isProblemName(name) {
		return fmt.Errorf("set problem %.50q: %w: a name has 1 to %d lowercase letters, digits and hyphens",
			name, iofs.ErrInvalid, wake.MaxProblemName)
	}
	text = clip(strings.TrimSpace(strings.ToValidUTF8(p.redact(text), "\uFFFD")), wake.MaxProblemText)

	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.loaded && p.load != nil {
		p.before, p.loadErr = p.load()
		p.latest = slices.Clone(p.before)
	}
	p.loaded = true
	if p.loadErr != nil {
		return fmt.Errorf("set problem %q: %v", name, p.loadErr) // not %w: no cause may pass for a misuse
	}

	p.latest = withProblem(p.latest, funcapi.Problem{Name: name, Text: text, Since: p.now})
	if textOf(p.latest, name) != text {
		return fmt.Errorf("set problem %q: %w: a function has at most %d problems; name several things in one text",
			name, iofs.ErrInvalid, wake.MaxOwnProblems)
	}
	return nil
}

func isProblemName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyz0123456789-"
	return name != "" && len(name) <= wake.MaxProblemName && strings.Trim(name, allowed) == ""
}

// withProblem sets a problem in a list, or removes it if it has no text. A full list takes no more.
func withProblem(list []funcapi.Problem, p funcapi.Problem) []funcapi.Problem {
	i := slices.IndexFunc(list, func(other funcapi.Problem) bool { return other.Name == p.Name })
	switch {
	case i >= 0 && p.Text == "":
		return slices.Delete(list, i, i+1)
	case i >= 0:
		list[i].Text = p.Text
	case p.Text != "" && len(list) < wake.MaxOwnProblems:
		return append(list, p)
	}
	return list
}

func textOf(list []funcapi.Problem, name string) string {
	for _, p := range list {
		if p.Name == name {
			return p.Text
		}
	}
	return ""
}

// changes returns the problems that the run has ended, without a text, and then those that it has
// set or changed.
func (p *ownProblems) changes() (list []funcapi.Problem, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, old := range p.before {
		if textOf(p.latest, old.Name) == "" {
			list = append(list, funcapi.Problem{Name: old.Name})
		}
	}
	for _, latest := range p.latest {
		if textOf(p.before, latest.Name) != latest.Text {
			list = append(list, latest)
		}
	}
	return list, p.loadErr
}

// storeProblems stores what a run has said, unless it is a dry one. It returns the lines for its
// log.
func (r *Runner) storeProblems(ctx context.Context, t *fs.Trigger, p *ownProblems) (lines string, err error) {
	changes, err := p.changes()
	if err == nil && len(changes) > 0 && p.load != nil {
		err = registry.ChangeProblems(ctx, r.o.Meta, t, r.o.Clock(), func(list []funcapi.Problem) []funcapi.Problem {
			for _, change := range changes {
				list = withProblem(list, change)
			}
			return list
		})
	}
	if err != nil {
		return "", &FailoverError{Err: fmt.Errorf("cannot store its problems: %w", err)}
	}

	for _, change := range changes {
		if change.Text == "" {
			lines += fmt.Sprintf("wakefs: the problem %s has ended\n", change.Name)
		} else {
			lines += fmt.Sprintf("wakefs: the problem %s needs a person: %s\n", change.Name, change.Text)
		}
	}
	return lines, nil
}

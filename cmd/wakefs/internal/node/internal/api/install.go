package api

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// This file has the calls of `wakefs function install`, upgrade, set and apply.

// triggerInstall saves all functions first, so that the deployer can take them in one scan.
func (h *triggerHandlers) triggerInstall(ctx context.Context, q admin.InstallRequest) ([]admin.Installed, error) {
	var names []string
	for i := range q.Functions {
		names = append(names, q.Functions[i].Name)
	}
	// Between a save and its deployment, a function looks as if it had been rolled back.
	unlock, err := h.installing.lock(ctx, names)
	if err != nil {
		return nil, err
	}
	defer unlock()
	registered, err := h.settledFunctions(ctx)
	if err != nil {
		return nil, err
	}
	in := h.installer
	in.Cred, in.Check = q.As, h.deployer().CheckAhead
	in.Build = h.buildsFor()
	results := make([]admin.Installed, len(q.Functions))
	var saved []*admin.Installed
	for i := range q.Functions {
		f, r := &q.Functions[i], &results[i]
		p, err := in.Run(ctx, f, registered[f.Name])
		if err == nil {
			r.Plan, r.Needs = p.Plan, h.needs(p)
			r.Disabled = !p.New && registered[f.Name].Disabled
			r.Warnings = in.Warnings(ctx, f, p)
			r.Stranded = h.stranded(ctx, p)
			if f.DryRun && p.Previous != "" && p.Previous != p.Version {
				r.Diff, err = admin.Diff(p.Previous[:10], p.Version[:10], p.Before, p.Files)
			}
		}
		if err != nil {
			r.Name, r.Error = f.Name, err.Error()
			errors.As(err, &r.Errors)
		} else if !f.DryRun {
			saved = append(saved, r)
		}
	}
	return results, h.awaitLive(ctx, saved)
}

// settledFunctions returns the registrations by name, once the saved scripts are live or refused.
func (h *triggerHandlers) settledFunctions(ctx context.Context) (map[string]*fs.Trigger, error) {
	if err := h.awaitDeployer(ctx); err != nil {
		return nil, err
	}
	list, err := registry.Present(ctx, h.session, h.accounts)
	byName := make(map[string]*fs.Trigger, len(list))
	for i := range list {
		t := &list[i]
		if r, ok := h.deployer().Rights(t.Name); ok && t.Version == "" { // it has no owner yet
			t.Owner = r.Cred()
		}
		byName[t.Name] = t
	}
	return byName, err
}

// deployerTimeout is how long a change waits for the deployer, which may have many scripts to load.
const deployerTimeout = 10 * time.Minute

// awaitDeployer is Deployer.Settled, but gives up when the node stops leading.
func (h *triggerHandlers) awaitDeployer(ctx context.Context) error {
	return h.whileLeading(ctx, func(ctx context.Context, d *deploy.Deployer) error { return d.Settled(ctx) })
}

// whileLeading repeats a wait for the deployer until it succeeds, or the node stops leading.
func (h *triggerHandlers) whileLeading(ctx context.Context, wait func(context.Context, *deploy.Deployer) error) error {
	for deadline := time.Now().Add(deployerTimeout); time.Now().Before(deadline) && h.leading(); {
		soon, cancel := context.WithTimeout(ctx, time.Second)
		err := wait(soon, h.deployer())
		if err != nil {
			<-soon.Done() // it fails at once during an election
		}
		cancel()
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return errors.New("the leader has changed, or is still busy with saved scripts; " +
		"`wakefs function list` shows which versions are live")
}

// awaitLive waits until the saved versions are live or refused, and sets the Error of those that
// are not live.
func (h *triggerHandlers) awaitLive(ctx context.Context, saved []*admin.Installed) error {
	if len(saved) == 0 {
		return nil
	}
	now, err := h.settledFunctions(ctx)
	if err != nil {
		return fmt.Errorf("the files are saved, but may not be live: %w", err)
	}
	for _, r := range saved {
		r.Error = whyNotLive(&r.Plan, now[r.Name])
	}
	return nil
}

func whyNotLive(p *funcapi.Plan, t *fs.Trigger) string {
	switch {
	case t != nil && t.Refused != "":
		return p.Name + ": its files are saved, but were refused: " + t.Refused
	case t == nil || t.Version != p.Version || t.Owner.UID != p.Owner:
		return fmt.Sprintf("%s: its files were saved, but another change has overtaken them; see `wakefs function show %[1]s`",
			p.Name)
	}
	return ""
}

func (h *triggerHandlers) triggerApplied(ctx context.Context, q admin.AppliedRequest) (rows []admin.Function, err error) {
	if err := h.awaitDeployer(ctx); err != nil {
		return nil, err
	}
	list, err := h.functions(ctx)
	for i := 0; i < len(list) && err == nil; i++ {
		var label string
		label, err = h.installer.Label(ctx, &list[i])
		if label != "" && label == q.Label {
			rows = append(rows, h.rowOf(ctx, &list[i]))
		}
	}
	return rows, err
}

// nameLocks lets one call at a time work on each function.
type nameLocks struct {
	mu   sync.Mutex
	held map[string]chan struct{} // closed on release
}

// lock takes all the names at once, so that two calls cannot deadlock.
func (l *nameLocks) lock(ctx context.Context, names []string) (unlock func(), err error) {
	released := make(chan struct{})
	for busy := l.try(names, released); busy != nil; busy = l.try(names, released) {
		select {
		case <-busy:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, name := range names {
			delete(l.held, name)
		}
		close(released)
	}, nil
}

// try takes the names and returns nil, or else returns the channel of a call that holds one.
func (l *nameLocks) try(names []string, released chan struct{}) chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range names {
		if busy := l.held[name]; busy != nil {
			return busy
		}
	}
	if l.held == nil {
		l.held = make(map[string]chan struct{})
	}
	for _, name := range names {
		l.held[name] = released
	}
	return nil
}

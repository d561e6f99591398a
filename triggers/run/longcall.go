package run

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/run/internal/tail"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file looks after calls while they run: it reports their progress, and ends those that can no
// longer commit.

// A LiveHost is the worker.Host of a running function.
type LiveHost struct {
	*host.Host
	usageReader
	*rejections
	*postponements
	*ownProblems
	spec      *script.Spec
	id        fs.InvocationID // the call's first
	RunsAs    fs.Cred         // as when the call began
	failure   string          // see FailureOf
	line      tail.Line
	networked atomic.Bool
	hasSent   atomic.Bool                 // it has waited for the network
	hostMu    atomic.Pointer[sync.Locker] // nil until the Pool shares the host

	checkProgram func(file string) error
	attention    func() ([]wake.Problem, error)
}

// Unit implements wake.Host.
func (l *LiveHost) Unit(file string, skip []string) (own, sources []string, err error) {
	sources, err = l.Samples(append(l.spec.NeedsOf(file), file), skip)
	return l.spec.OwnNeedsOf(file), sources, err
}

// RunCommand implements wake.Host for code in the node's own process, which must start no program.
// A function's request does not come here: the Pool serves that, within the call's budget.
func (l *LiveHost) RunCommand(*wake.Cmd) (wake.Exit, error) {
	return wake.Exit{}, fmt.Errorf("only a function in a worker can start a program: %w", wake.ErrNotSupported)
}

// Attention implements wake.Monitor.
func (l *LiveHost) Attention() ([]wake.Problem, error) { return l.attention() }

// CheckProgram returns an error unless the function may run a program of the file system.
func (l *LiveHost) CheckProgram(file string) error { return l.checkProgram(file) }

// Output receives what the function logs and prints.
func (l *LiveHost) Output(text []byte) { l.line.Add(text) }

// SharedBy receives the lock under which the Pool uses the host.
func (l *LiveHost) SharedBy(mu sync.Locker) { l.hostMu.Store(&mu) }

// progress is the state of a running call.
type progress struct {
	ID        fs.InvocationID `json:"id"`                  // its first invocation
	Output    string          `json:"output,omitempty"`    // its last line, without secrets
	Networked bool            `json:"networked,omitempty"` // it waits for the network
}

// liveHosts is the set of a Runner's running calls. The zero value is empty.
type liveHosts struct {
	mu  sync.Mutex // leaf
	all map[*LiveHost]struct{}
}

// Progress describes the running calls.
func (r *Runner) Progress() (list []progress) {
	r.live.mu.Lock()
	hosts := slices.Collect(maps.Keys(r.live.all))
	r.live.mu.Unlock()
	for _, l := range hosts {
		line := l.line.String() // first, so that the Redactor has every secret in it
		list = append(list, progress{l.id, strings.TrimSpace(l.Redactor().Redact(line)), l.networked.Load()})
	}
	return list
}

const (
	// CheckEvery is how often a running call is checked for conflicts.
	CheckEvery = 3 * time.Second
	// checkShare keeps the checks of a large transaction to 1/checkShare of the time.
	checkShare = 50
)

// errOvertaken ends a call that can no longer commit.
var errOvertaken = errors.New("it was stopped early, because something that it had read has changed")

// follow reports on a queued call and checks it for conflicts, until stop is called. The returned
// context ends with errOvertaken once the call can no longer commit.
func (r *Runner) follow(ctx context.Context, l *LiveHost, call []fs.Invocation) (_ context.Context, stop func()) {
	l.Waiting = func(on bool) {
		l.networked.Store(on)
		l.hasSent.Store(true)
		if r.waiting != nil {
			r.waiting(l.id, on)
		}
	}
	l.FollowRenames(func(name string) string {
		if !l.hasSent.Load() {
			return name
		}
		return r.presentPath(ctx, l.spec, call, name)
	})
	r.live.mu.Lock()
	if r.live.all == nil {
		r.live.all = make(map[*LiveHost]struct{})
	}
	r.live.all[l] = struct{}{}
	r.live.mu.Unlock()

	running, cancel := context.WithCancelCause(ctx)
	checked := make(chan struct{})
	first := time.AfterFunc(CheckEvery, func() { // most calls need no goroutine
		defer close(checked)
		for {
			began := time.Now()
			if r.Overtaken(running, l, call) {
				cancel(errOvertaken)
			}
			if fs.Sleep(running, max(CheckEvery, checkShare*time.Since(began))) != nil {
				return
			}
		}
	})
	return running, func() {
		cancel(nil)
		if !first.Stop() {
			<-checked
		}
		r.live.mu.Lock()
		defer r.live.mu.Unlock()
		delete(r.live.all, l)
	}
}

// Overtaken reports whether a running call would conflict: something that it has read has changed,
// or one of its events is no longer waiting. If it cannot tell, the commit will. A call whose user
// has left a group or is barred must start over too.
func (r *Runner) Overtaken(ctx context.Context, l *LiveHost, call []fs.Invocation) bool {
	if len(registry.StillWaiting(ctx, r.o.Meta, call)) < len(call) {
		return true
	}
	if owner, err := registry.PresentOwner(ctx, r.o.Accounts, l.RunsAs); err == nil && !registry.SameGroups(&owner, &l.RunsAs) {
		return true
	}
	if bar, _ := r.o.Accounts.Barred(ctx, l.RunsAs.UID); bar != "" && l.RunsAs.UID != 0 {
		return true
	}
	mu := l.hostMu.Load()
	if mu == nil {
		return false
	}
	(*mu).Lock()
	tx := l.Tx()
	pre, chain := slices.Clone(tx.Pre), tx.Chain
	(*mu).Unlock()
	// There is no inode 0. Either the call has a read view, with which it may commit whatever has
	// changed, or the Tx could not be fetched.
	if len(pre) == 0 || pre[0].Ino == 0 {
		return false
	}
	// The metadata gives a function a read view after a few conflicts in a row. A check that passes
	// must not break that row, so only the confirmation of a conflict names the function.
	return r.conflicts(ctx, pre, nil) && !r.rebases(ctx, l, call, *mu) && r.conflicts(ctx, pre, chain)
}

// rebases reports whether all that has changed under a running call is harmless.
func (r *Runner) rebases(ctx context.Context, l *LiveHost, call []fs.Invocation, hostMu sync.Locker) bool {
	hostMu.Lock()
	defer hostMu.Unlock()

	tx := l.Tx()
	if l.hasSent.Load() {
		if moved := r.overRenames(ctx, l.spec, call, tx); moved != nil {
			tx = moved
			if !r.conflicts(ctx, tx.Pre, nil) {
				return true
			}
		}
	}
	for range maxRebases {
		next := l.Rebase(ctx, r.o.Meta, tx)
		if next == nil {
			return false
		}
		if !r.conflicts(ctx, next.Pre, nil) {
			return true
		}
	}
	return false
}

// conflicts reports whether a precondition no longer holds.
func (r *Runner) conflicts(ctx context.Context, pre []fs.Pre, chain []string) bool {
	_, err := r.o.Meta.Propose(ctx, &fs.Tx{Time: r.o.Clock(), Pre: pre, Chain: chain}, fs.Accepted)
	return fs.KindOf(err) == fs.KindConflict
}

package run

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/build/buildstore"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// programs is a node's cache of compiled functions. Each version is compiled once, on its first
// call. The zero value is ready to use.
type programs struct {
	mu sync.Mutex
	by map[version]*program
}

type version struct{ name, version string }

type program struct {
	used time.Time // guarded by programs.mu
	once sync.Once
	prog *script.Program
	err  error
}

// An unused version is evicted after keepReplaced if its function has a newer one, and after
// keepUnused otherwise.
const (
	keepReplaced = time.Minute
	keepUnused   = time.Hour
)

// get returns a version, calling make on a cache miss. Errors are not cached, because they may be
// transient errors of the metadata.
func (p *programs) get(v version, now time.Time, make func() (*script.Program, error)) (*script.Program, error) {
	x := p.find(v, now)
	x.once.Do(func() { x.prog, x.err = make() })
	if x.err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.by[v] == x {
			delete(p.by, v)
		}
	}
	return x.prog, x.err
}

func (p *programs) find(v version, now time.Time) *program {
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.by[v]
	if x == nil {
		for o, old := range p.by {
			if idle := now.Sub(old.used); idle > keepUnused || idle > keepReplaced && o.name == v.name {
				delete(p.by, o)
			}
		}
		if p.by == nil {
			p.by = make(map[version]*program)
		}
		x = &program{}
		p.by[v] = x
	}
	x.used = now
	return x
}

// missingBuildRetry is how long a call is postponed if its build cannot be loaded.
const missingBuildRetry = 30 * time.Second

// Runnable returns a script as a Pool takes it: a compiled function gets its executable. The error
// is a *FailoverError or a *FunctionError.
func (r *Runner) Runnable(ctx context.Context, prog *script.Program) (*script.Program, error) {
	spec := prog.Spec
	if !spec.Compiled || prog.Executable != nil {
		return prog, nil
	}

	attached, err := r.executables.get(version{spec.Name, spec.Version}, time.Now(), func() (*script.Program, error) {
		store := buildstore.Store{Client: client.New(client.Options{Meta: r.o.Meta, Stripes: r.o.Stripes, Clock: r.o.Clock})}
		attached, unusable, err := store.Attach(ctx, prog)
		if err != nil {
			return nil, &FailoverError{Err: err}
		}
		return attached, unusable
	})
	if err == nil || errors.As(err, new(*FailoverError)) {
		return attached, err
	}

	advice := "run `wakefs function build`, and save the function again"
	if errors.Is(err, worker.ErrNoRoomForCode) {
		advice = "give the node's machine more memory, or embed less in the function"
	}
	return nil, &FunctionError{Msg: fmt.Sprintf("cannot load its build: %v; %s", err, advice), RetryAfter: missingBuildRetry}
}

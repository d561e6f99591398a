package deploy

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
)

const (
	// aheadTimeout bounds a check of a script whose budget nobody has agreed to yet.
	aheadTimeout = 2 * time.Minute
	maxAhead     = 10_000
)

// CheckAhead is Check for a version that is about to be saved, whose deployment then skips the
// load. The pool keeps few workers, so otherwise each of many functions would start two.
func (d *Deployer) CheckAhead(ctx context.Context, prog *script.Program) (refused, err error) {
	if prog.Spec.Compiled { // its build is not stored yet, so its deployment loads it
		return nil, nil
	}

	soon, cancel := context.WithTimeout(ctx, aheadTimeout)
	defer cancel()
	refused, err = d.Check(soon, prog)
	if soon.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%s takes longer than %v to load", prog.Spec.Name, aheadTimeout), nil
	}
	if refused == nil && err == nil {
		d.ahead.add(prog.Spec.Version)
	}
	return refused, err
}

// versionSet is a bounded set that is safe for concurrent use.
type versionSet struct {
	mu  sync.Mutex
	all map[string]bool
}

func (s *versionSet) add(version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil || len(s.all) == maxAhead {
		s.all = make(map[string]bool)
	}
	s.all[version] = true
}

// take removes a version, and reports whether it was there.
func (s *versionSet) take(version string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.all[version]
	delete(s.all, version)
	return found
}

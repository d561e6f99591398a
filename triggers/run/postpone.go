package run

import (
	"cmp"
	"fmt"
	iofs "io/fs"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/wake"
)

// The limits of wake.Context.Postpone.
const (
	maxPostponement   = 24 * time.Hour
	maxPostponeReason = 1 << 10 // bytes
)

// postponements implements wake.Postponer for one run of a function. It is safe for concurrent use.
type postponements struct {
	call    []fs.Invocation
	isBatch bool
	redact  func(string) string

	mu     sync.Mutex // leaf
	asked  map[fs.InvocationID]funcapi.Postponement
	misuse error // the first
}

// Resumed implements wake.Postponer.
func (p *postponements) Resumed() bool { return p.call[0].Event.Step > 0 }

// Postpone implements wake.Postponer. Events that the function cannot tell apart are postponed
// together.
func (p *postponements) Postpone(e wake.Event, delay time.Duration, reason string) error {
	asked := funcapi.Postponement{
		Delay:  min(max(delay, 0), maxPostponement),
		Reason: clip(oneLine(p.redact(reason)), maxPostponeReason),
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.postponeLocked(&e, asked)
	p.misuse = cmp.Or(p.misuse, err)
	return err
}

func (p *postponements) postponeLocked(e *wake.Event, asked funcapi.Postponement) error {
	if !p.isBatch {
		return fmt.Errorf("postpone: %w: it needs //wake:batch and HandleBatch; in Handle, use c.Again or wake.RetryAfter",
			iofs.ErrInvalid)
	}
	if p.asked == nil {
		p.asked = map[fs.InvocationID]funcapi.Postponement{}
	}

	found := false
	for i := range p.call {
		own := &p.call[i].Event
		if own.Time == e.Time.UnixNano() && own.Path == e.Path && own.Type.String() == string(e.Type) {
			p.asked[p.call[i].ID] = asked
			found = true
		}
	}
	if !found {
		return fmt.Errorf("postpone %q: %w: it is not an event of this call; pass the handler's event unchanged",
			e.Path, iofs.ErrInvalid)
	}
	return nil
}

// result returns the postponements of a run that has ended, and the first error of Postpone.
func (p *postponements) result() (_ funcapi.Postponements, misuse error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.asked, p.misuse
}

// notePostponed adds the postponements of a run that has succeeded to its entry. A postponed event
// is not rejected.
func (a *attempt) notePostponed() {
	e := a.entry
	postponed, _ := a.live.postponements.result() // collect has noted a misuse
	e.Postponed = postponed

	e.Rejected = slices.DeleteFunc(e.Rejected, func(r funcapi.Rejection) bool {
		return postponed.Has(fs.InvocationID(r.Invocation))
	})
	if a.dryRun && len(postponed) > 0 {
		e.Output += fmt.Sprintf("wakefs: it has postponed %d of %d events, for which a cluster would call it again\n",
			len(postponed), len(a.call))
	}
}

package lifecycle

import (
	"context"
	"sync"
)

// failures are the tasks that have ended with an error. A group shares them with the groups that
// were made from its context.
type failures struct {
	mu     sync.Mutex
	byPart map[string]failure
}

type failure struct {
	group *Group
	err   error
}

type failuresKey struct{}

// withFailures returns the failures of a context, and adds them if it has none.
func withFailures(ctx context.Context) (context.Context, *failures) {
	if f, ok := ctx.Value(failuresKey{}).(*failures); ok {
		return ctx, f
	}

	f := &failures{byPart: map[string]failure{}}
	return context.WithValue(ctx, failuresKey{}, f), f
}

func (g *Group) noteFailure(part string, err error) {
	g.failures.mu.Lock()
	defer g.failures.mu.Unlock()
	g.failures.byPart[part] = failure{g, err}
}

// Failures returns why tasks of GoLogged have failed, by part, for all groups with the same root. A
// task counts until its group is canceled, which would have ended it anyway.
func (g *Group) Failures() map[string]string {
	g.failures.mu.Lock()
	defer g.failures.mu.Unlock()

	causes := map[string]string{}
	for part, f := range g.failures.byPart {
		if f.group.ctx.Err() == nil {
			causes[part] = f.err.Error()
		}
	}
	return causes
}

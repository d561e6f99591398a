package console

import "time"

const (
	// restFactor is how many times its duration a query rests, which bounds its share of a core.
	restFactor = 20
	// maxRest keeps a query that has waited for an election from resting for many minutes.
	maxRest = 30 * time.Second
)

// A pace spaces out a query that an open page repeats: by what it costs, and further while its
// result stays the same. The zero value is ready.
type pace struct {
	rested time.Time // no query begins earlier
	due    time.Time // one begins then, even if nothing is known to have changed
	idle   time.Duration
}

// ready reports whether to repeat the query. outdated says that its result has probably changed.
func (p *pace) ready(outdated bool) bool {
	now := time.Now()
	return !now.Before(p.rested) && (outdated || !now.Before(p.due))
}

// ended notes a query. Without news, the time to the next doubles, up to maxIdle.
func (p *pace) ended(begun time.Time, news bool, maxIdle time.Duration) {
	now := time.Now()
	p.rested = now.Add(min(restFactor*now.Sub(begun), maxRest))

	p.idle = min(max(2*p.idle, refreshEvery), maxIdle)
	if news {
		p.idle = 0
	}
	p.due = now.Add(p.idle)
}

package sched

// idlePolicy decides when a node has little else to do, for //wake:idle. It is pure. Functions are work too: once
// they run, less is left, so less is asked for.
type IdlePolicy struct{ busy bool }

// The shares of a node that must be left for work for idle times to begin, and to go on.
const (
	idleBegins = 0.5
	idleGoes   = 0.2
)

// quiet takes the share that is left, 0 to 1.
func (p *IdlePolicy) Update(left float64) bool {
	idle := left >= idleGoes
	if p.busy {
		idle = left >= idleBegins
	}
	p.busy = !idle
	return idle
}

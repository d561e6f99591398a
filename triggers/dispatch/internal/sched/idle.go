package sched

// IdlePolicy decides whether a node is idle, for //wake:idle. It has hysteresis, because the
// functions themselves use CPU once they run. The zero value is idle.
type IdlePolicy struct{ busy bool }

// The fractions that are needed to start idle-time work, and to continue it.
const (
	idleStart    = 0.5
	idleContinue = 0.2
)

// Update takes the fraction of the CPU that is idle or, if that is less, of the time without
// requests of users. It reports whether the node is idle.
func (p *IdlePolicy) Update(left float64) bool {
	idle := left >= idleContinue
	if p.busy {
		idle = left >= idleStart
	}
	p.busy = !idle
	return idle
}

package sched

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A limiter enforces one rate limit over a sliding window of length Per: no such window has more
// than Amount. A call's CPU time is known only when it ends, so a part is reserved for it until
// then. If it uses more than is left, the excess counts for longer, until the debt is paid off.
type limiter struct {
	fs.Limit
	spent    []bucket // sorted by until
	sum      int64    // total of spent
	reserved int64    // reserved for running calls
}

// A bucket is the usage during a small part of the window.
type bucket struct {
	amount      int64
	from, until int64 // ns: when its first and its last usage expire
}

const (
	// buckets is the resolution of a window. It bounds the memory for any Amount.
	buckets = 256
	// reserveDivisor: each call reserves at least 1/reserveDivisor of a CPU limit, or its budget if
	// that is less. Calls with such a budget therefore never exceed the limit.
	reserveDivisor = 8
	// maxDebt bounds the time for paying off an excess, ns.
	maxDebt = 1e18
	// pickToCall allows for the delay between picking a call and starting it. Short windows allow
	// less.
	pickToCall = 200 * time.Millisecond
	// turnFor is how long an owner's other triggers leave freed quota to the one whose turn it is.
	turnFor = 100 * time.Millisecond
)

// demand is the CPU time that a call may need, ns.
type demand struct {
	budget int64 // 0: unlimited
	peak   int64 // recent maximum of earlier calls
}

// reservation returns what a call reserves until its usage is known.
func (a *limiter) reservation(c demand) int64 {
	if a.Kind == fs.LimitCalls {
		return 1
	}
	n := max(c.peak, a.Amount/reserveDivisor, 1)
	if c.budget > 0 {
		n = min(n, c.budget)
	}
	return min(n, a.Amount)
}

func (a *limiter) expire(now int64) {
	i := 0
	for ; i < len(a.spent) && a.spent[i].until <= now; i++ {
		a.sum -= a.spent[i].amount
	}
	a.spent = slices.Delete(a.spent, 0, i)
}

// freed returns the time by which n of the spent amount has expired. If less than n is spent, it
// returns when all has expired, and the remainder of n.
func (a *limiter) freed(n, now int64) (at, left int64) {
	at = now
	for i := range a.spent {
		if n <= 0 {
			return at, 0
		}
		at = a.spent[i].until
		n -= a.spent[i].amount
	}
	return at, max(0, n)
}

// wait returns the earliest time at which a call may start, or 0 for now. If that depends on
// running calls, it assumes the worst.
func (a *limiter) wait(c demand, now int64) int64 {
	a.expire(now)
	over := a.sum - a.Amount + a.reserved + a.reservation(c)
	if over <= 0 {
		return 0
	}
	at, left := a.freed(over, now)
	if left > 0 {
		at = max(at, now+a.Per)
	}
	return at
}

// spend records that n was used at the given time.
func (a *limiter) spend(n, at int64) {
	fits := min(n, max(0, a.Amount-a.sum))
	a.note(fits, at+a.Per)
	if n == fits {
		return
	}
	free, left := a.freed(a.sum+n-fits-a.Amount, at)
	late := min(maxDebt, float64(left)/float64(a.Amount)*float64(a.Per))
	a.note(n-fits, min(free+a.Per+int64(late), at+maxDebt))
}

func (a *limiter) note(n, until int64) {
	if n <= 0 {
		return
	}
	a.sum += n
	if i := len(a.spent) - 1; i >= 0 {
		last := &a.spent[i]
		until = max(until, last.until)
		if until-last.from < a.Per/buckets {
			last.amount += n
			last.until = until
			return
		}
	}
	a.spent = append(a.spent, bucket{n, until, until})
}

// A meter enforces all limits of one trigger or one owner.
type meter []limiter

// newMeter returns a meter with no usage.
func newMeter(limits []fs.Limit) meter {
	m := make(meter, len(limits))
	for i, l := range limits {
		m[i].Limit = l
	}
	return m
}

func (m meter) limits() []fs.Limit {
	var list []fs.Limit
	for i := range m {
		list = append(list, m[i].Limit)
	}
	return list
}

// wait returns the earliest time at which a call may start, or 0 for now.
func (m meter) wait(c demand, now int64) (until int64) {
	for i := range m {
		until = max(until, m[i].wait(c, now))
	}
	return until
}

func (m meter) begin(c demand, now int64) {
	for i := range m {
		if a := &m[i]; a.Kind == fs.LimitCalls {
			a.expire(now)
			a.spend(1, a.startOfCall(now))
		} else {
			a.reserved += a.reservation(c)
		}
	}
}

// startOfCall returns the time at which a call that is picked now counts.
func (a *limiter) startOfCall(now int64) int64 { return now + min(a.Per/64, int64(pickToCall)) }

// refund takes back the count of a call that was picked at a time, and has not run.
func (m meter) refund(picked int64) {
	for i := range m {
		a := &m[i]
		expiry := a.startOfCall(picked) + a.Per
		k := slices.IndexFunc(a.spent, func(b bucket) bool { return b.from <= expiry && expiry <= b.until })
		if a.Kind == fs.LimitCalls && k >= 0 && a.spent[k].amount > 0 {
			a.spent[k].amount--
			a.sum--
		}
	}
}

// end releases a call's reservation and records its CPU time in ns.
func (m meter) end(c demand, cpu, now int64) {
	for i := range m {
		if a := &m[i]; a.Kind == fs.LimitCPU {
			a.expire(now)
			// the limit may have changed during the call
			a.reserved = max(0, a.reserved-a.reservation(c))
			a.spend(cpu, now)
		}
	}
}

// meters holds the meters of all triggers and owners.
type meters struct {
	ofOwner  []fs.Limit // limits of each owner except root
	triggers map[string]meter
	owners   map[uint32]meter
	turns    map[uint32]turn
	history  []PastCall // replayed by the first configure, oldest first
}

// A PastCall is a call that ran before the Queue was created.
type PastCall struct {
	Trigger   string
	Time      time.Time // when it started
	Wall, CPU time.Duration
}

// A turn gives one trigger the next use of its owner's quota. Without turns, cheap calls would
// starve a trigger with expensive ones.
type turn struct {
	trigger string
	until   int64 // ns; afterwards any trigger may use it
}

// configure adapts the meters to the rules. A meter with unchanged limits keeps its usage.
func (m *meters) configure(rules map[string]Rule) {
	triggers, owners := make(map[string]meter), make(map[uint32]meter)
	for name, r := range rules {
		if len(r.Limits) > 0 {
			triggers[name] = m.triggers[name]
			if !slices.Equal(triggers[name].limits(), r.Limits) {
				triggers[name] = newMeter(r.Limits)
			}
		}
		if len(m.ofOwner) > 0 && r.Owner != 0 && owners[r.Owner] == nil {
			owners[r.Owner] = m.owners[r.Owner]
			if owners[r.Owner] == nil {
				owners[r.Owner] = newMeter(m.ofOwner)
			}
		}
	}
	m.triggers, m.owners = triggers, owners
	for i := range m.history {
		e := &m.history[i]
		for _, of := range []meter{triggers[e.Trigger], owners[rules[e.Trigger].Owner]} {
			of.begin(demand{}, e.Time.UnixNano())
			of.end(demand{}, int64(e.CPU), e.Time.Add(e.Wall).UnixNano())
		}
	}
	m.history = nil
}

// limitsCPU reports whether a trigger or its owner has a CPU limit.
func (m *meters) limitsCPU(trigger string, owner uint32) bool {
	isCPU := func(a limiter) bool { return a.Kind == fs.LimitCPU }
	return slices.ContainsFunc(m.triggers[trigger], isCPU) || slices.ContainsFunc(m.owners[owner], isCPU)
}

// wait returns the earliest time at which a trigger's call may start, or 0 for now.
func (m *meters) wait(trigger string, owner uint32, c demand, now int64) int64 {
	if until := m.triggers[trigger].wait(c, now); until != 0 {
		m.yieldTurn(trigger, owner)
		return until
	}
	if m.owners[owner] == nil {
		return 0
	}
	if t := m.turns[owner]; t.trigger != trigger && now < t.until {
		return t.until
	}
	until := m.owners[owner].wait(c, now)
	if until == 0 {
		delete(m.turns, owner)
		return 0
	}
	if m.turns == nil {
		m.turns = make(map[uint32]turn)
	}
	m.turns[owner] = turn{trigger, until + int64(turnFor)}
	return until
}

// yieldTurn gives up the turn of a trigger that cannot run now.
func (m *meters) yieldTurn(trigger string, owner uint32) {
	if len(m.turns) > 0 && m.turns[owner].trigger == trigger {
		delete(m.turns, owner)
	}
}

// begin counts a starting call and reserves its CPU time.
func (m *meters) begin(trigger string, owner uint32, c demand, now int64) {
	m.triggers[trigger].begin(c, now)
	m.owners[owner].begin(c, now)
}

// end releases a call's reservation and records its CPU time in ns.
func (m *meters) end(trigger string, owner uint32, c demand, cpu, now int64) {
	m.triggers[trigger].end(c, cpu, now)
	m.owners[owner].end(c, cpu, now)
}

// refund takes back the count of a call that was picked at a time, and has not run.
func (m *meters) refund(trigger string, owner uint32, picked int64) {
	m.triggers[trigger].refund(picked)
	m.owners[owner].refund(picked)
}

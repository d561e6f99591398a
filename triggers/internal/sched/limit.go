package sched

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// allowance meters one limit. What was used counts until the limit's time has passed since, so that no such time has more than the
// amount. What calls use of the processor is known when they end: until then a part is set aside for each. If they use more than
// that, it counts for longer, until it is made up for.
type allowance struct {
	fs.Limit
	spent []spending // in the order of until
	sum   int64      // of spent
	aside int64      // for calls that run
}

// spending is what was used in a moment, which is a small part of the limit's time.
type spending struct {
	amount      int64
	from, until int64 // ns: until when it counts, the first and the last of the moment
}

const (
	// moments of a limit's time are told apart, however large the amount: so much is remembered.
	moments = 256
	// leastPart of the processor time is set aside for each call, unless its budget is less: so none with such a budget exceeds the limit.
	leastPart = 8
	// longest bounds how long it takes to make up for what was too much, ns.
	longest = 1e18
	// pickToCall is how long after it was picked a call may begin; of a short time it is a part.
	pickToCall = 200 * time.Millisecond
	// turnFor is how long the others of an owner leave what is free to whose turn it is.
	turnFor = 100 * time.Millisecond
)

// demand is what a call may use of the processor, ns.
type demand struct {
	budget int64 // 0: no bound
	usual  int64 // the most that calls before it did
}

// share is what a call takes of an allowance before it is known what it used.
func (a *allowance) share(c demand) int64 {
	if a.Kind == fs.LimitCalls {
		return 1
	}
	n := max(c.usual, a.Amount/leastPart, 1)
	if c.budget > 0 {
		n = min(n, c.budget)
	}
	return min(n, a.Amount)
}

func (a *allowance) expire(now int64) {
	i := 0
	for ; i < len(a.spent) && a.spent[i].until <= now; i++ {
		a.sum -= a.spent[i].amount
	}
	a.spent = slices.Delete(a.spent, 0, i)
}

// freed returns when n of what was spent counts no longer. If all of it is less, it returns when that is so, and what is left of n.
func (a *allowance) freed(n, now int64) (at, left int64) {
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

// wait returns from when on a call may begin, ns; 0: now. If that depends on calls that run, it is the latest.
func (a *allowance) wait(c demand, now int64) int64 {
	a.expire(now)
	over := a.sum - a.Amount + a.aside + a.share(c)
	if over <= 0 {
		return 0
	}
	at, left := a.freed(over, now)
	if left > 0 {
		at = max(at, now+a.Per)
	}
	return at
}

// spend notes that n was used at a time.
func (a *allowance) spend(n, at int64) {
	fits := min(n, max(0, a.Amount-a.sum))
	a.note(fits, at+a.Per)
	if n == fits {
		return
	}
	free, left := a.freed(a.sum+n-fits-a.Amount, at)
	late := min(longest, float64(left)/float64(a.Amount)*float64(a.Per))
	a.note(n-fits, min(free+a.Per+int64(late), at+longest))
}

func (a *allowance) note(n, until int64) {
	if n <= 0 {
		return
	}
	a.sum += n
	if i := len(a.spent) - 1; i >= 0 {
		last := &a.spent[i]
		until = max(until, last.until)
		if until-last.from < a.Per/moments {
			last.amount += n
			last.until = until
			return
		}
	}
	a.spent = append(a.spent, spending{n, until, until})
}

// meter meters all limits of something: of a trigger, or of an owner.
type meter []allowance

// newMeter returns a meter of which nothing was used.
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

// wait returns from when on a call may begin, ns; 0: now.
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
			a.spend(1, now+min(a.Per/64, int64(pickToCall)))
		} else {
			a.aside += a.share(c)
		}
	}
}

// end is told of each call that began, with the ns of CPU that it used.
func (m meter) end(c demand, cpu, now int64) {
	for i := range m {
		if a := &m[i]; a.Kind == fs.LimitCPU {
			a.expire(now)
			a.aside = max(0, a.aside-a.share(c)) // it may have begun under another limit
			a.spend(cpu, now)
		}
	}
}

// meters are those of a queue's triggers and of their owners.
type meters struct {
	ofOwner  []fs.Limit // each owner's, but root's
	triggers map[string]meter
	owners   map[uint32]meter
	turns    map[uint32]turn
	before   []PastCall // calls before the first rules, oldest first
}

// A PastCall is a call that ran before the Queue was created.
type PastCall struct {
	Trigger   string
	Time      time.Time // when it started
	Wall, CPU time.Duration
}

// turn is whose an owner's allowance is next: those that need little of it would leave nothing to one that needs much.
type turn struct {
	trigger string
	until   int64 // ns; then it is anybody's
}

// configure follows what triggers there are. A meter whose limits are the same goes on.
func (m *meters) configure(rules map[string]Rule) {
	triggers, owners := make(map[string]meter), make(map[uint32]meter)
	for name, r := range rules {
		if len(r.Limits) > 0 {
			if triggers[name] = m.triggers[name]; !slices.Equal(triggers[name].limits(), r.Limits) {
				triggers[name] = newMeter(r.Limits)
			}
		}
		if len(m.ofOwner) > 0 && r.Owner != 0 && owners[r.Owner] == nil {
			if owners[r.Owner] = m.owners[r.Owner]; owners[r.Owner] == nil {
				owners[r.Owner] = newMeter(m.ofOwner)
			}
		}
	}
	m.triggers, m.owners = triggers, owners
	for i := range m.before {
		e := &m.before[i]
		for _, of := range []meter{triggers[e.Trigger], owners[rules[e.Trigger].Owner]} {
			of.begin(demand{}, e.Time.UnixNano())
			of.end(demand{}, int64(e.CPU), e.Time.Add(e.Wall).UnixNano())
		}
	}
	m.before = nil
}

// timed tells whether processor time is limited of a trigger or its owner.
func (m *meters) timed(trigger string, owner uint32) bool {
	isCPU := func(a allowance) bool { return a.Kind == fs.LimitCPU }
	return slices.ContainsFunc(m.triggers[trigger], isCPU) || slices.ContainsFunc(m.owners[owner], isCPU)
}

// wait returns from when on a call of a trigger may begin, ns; 0: now.
func (m *meters) wait(trigger string, owner uint32, c demand, now int64) int64 {
	if until := m.triggers[trigger].wait(c, now); until != 0 {
		m.leave(trigger, owner)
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

// leave gives up a trigger's turn: it has nothing to run now.
func (m *meters) leave(trigger string, owner uint32) {
	if len(m.turns) > 0 && m.turns[owner].trigger == trigger {
		delete(m.turns, owner)
	}
}

// begin takes what a call needs.
func (m *meters) begin(trigger string, owner uint32, c demand, now int64) {
	m.triggers[trigger].begin(c, now)
	m.owners[owner].begin(c, now)
}

// end is told of each call that began, with the ns of CPU that it used.
func (m *meters) end(trigger string, owner uint32, c demand, cpu, now int64) {
	m.triggers[trigger].end(c, cpu, now)
	m.owners[owner].end(c, cpu, now)
}

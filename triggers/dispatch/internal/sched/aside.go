package sched

import (
	"hash/maphash"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A pass can leave a later function of its chain with any number of jobs. Those that do not fit
// into memory are set aside, and read again when there is room, so that the new events behind them
// are seen at once. An event that must follow one of them is set aside too, and counts as a job.

// aside describes the invocations of a lane that are set aside. The zero value has none.
type aside struct {
	from fs.InvocationID // the lowest ID among them
	keys *keyFilter      // has their order keys
}

// A keyFilter is a Bloom filter of 1 MiB. A false hit only lets an event wait for its turn. With
// 100,000 jobs, that happens to one in 700.
type keyFilter [1 << 17]uint64

var keySeed = maphash.MakeSeed()

// bitsOf returns the three bits of a key.
func bitsOf(at orderKey) [3]uint64 {
	const size = 64 * uint64(len(keyFilter{}))
	h := maphash.Comparable(keySeed, at)
	first, stride := h>>32, h&0xffffffff|1
	return [3]uint64{first % size, (first + stride) % size, (first + 2*stride) % size}
}

func (f *keyFilter) add(at orderKey) {
	for _, bit := range bitsOf(at) {
		f[bit/64] |= 1 << (bit % 64)
	}
}

func (f *keyFilter) has(at orderKey) bool {
	for _, bit := range bitsOf(at) {
		if f[bit/64]&(1<<(bit%64)) == 0 {
			return false
		}
	}
	return true
}

// maySetAside reports whether new events may overtake a lane's jobs.
func (q *Queue) maySetAside(l *lane) bool { return !OrdersFiles(q.rules[l.trigger].Order) }

// setAside sets a new invocation aside if it must be, and reports whether it has.
func (q *Queue) setAside(l *lane, inv *fs.Invocation) bool {
	isJob, isBehind := q.priorityOf(l, inv) == job, l.aside.from != 0 && inv.ID >= l.aside.from
	if !q.maySetAside(l) || (!isJob && !isBehind) {
		return false
	}

	keys := q.keysOfEvent(inv)
	if (isJob && !isBehind && q.hasJobRoom(l)) || (!isJob && !slices.ContainsFunc(keys, l.aside.keys.has)) {
		return false
	}

	if l.aside.keys == nil {
		l.aside.keys = new(keyFilter)
	}
	for _, at := range keys {
		l.aside.keys.add(at)
	}
	if !isBehind {
		l.aside.from = inv.ID
	}
	return true
}

// isAsideNext reports whether the oldest invocation that a lane lacks is one that was set aside.
func (l *lane) isAsideNext() bool {
	return l.aside.from != 0 && (l.skipped == 0 || l.aside.from < l.skipped)
}

func (q *Queue) hasAsideRoom(l *lane) bool { return q.hasJobRoom(l) && q.hasSpareRoom(l) }

// wantsAside reports whether a lane is running low on jobs, and has more.
func (q *Queue) wantsAside(l *lane) bool {
	return l.isAsideNext() && 2*(len(l.items)-q.jobsFrom(l)) < q.jobWindow(l) && q.hasAsideRoom(l)
}

// takeAside adds invocations that were set aside. page holds those from the first up to through.
// Those beyond cursor are still to be offered.
func (q *Queue) takeAside(l *lane, page []fs.Invocation, through, cursor fs.InvocationID, now int64) {
	last := cursor
	if l.skipped != 0 {
		last = min(last, l.skipped-1)
	}

	for _, inv := range page {
		if inv.ID > min(last, through) || !q.isNew(&inv, now) {
			continue
		}
		if !q.hasAsideRoom(l) {
			l.aside.from = inv.ID
			return
		}

		if !inv.Event.IsJob() {
			l.raised[inv.ID] = job
		}
		q.add(inv, now)
	}

	l.aside.from = max(l.aside.from, through+1)
	if l.aside.from > last {
		l.aside = aside{}
	}
}

// forgetAside lets the next refill meet the invocations again that were set aside.
func (l *lane) forgetAside() {
	if l.isAsideNext() {
		l.skipped = l.aside.from
	}
	l.aside = aside{}
}

package conscience

import (
	"slices"
	"time"
)

// A disk is slow if it takes several times as long as its peers. One Judge decides that for the
// writes of data disks, one for their reads, and one for the disks of the metadata.
//
// It compares paces: the time of the fastest durable write, or uncached read, of the last second or
// two. A mean would also count queues and pauses, which any disk has on a busy machine. Only a disk
// that is slow has no fast one at all.

const (
	// SlowFloor is the pace below which no disk is slow, whatever its peers do.
	SlowFloor = 30 * time.Millisecond
	// SlowFactor is how many times the pace of its peers a slow disk has.
	SlowFactor = 4

	// A verdict takes this many slow paces in a row, at least strikeInterval apart. Reads take
	// fewer, since they do not pause while a file system commits or a drive flushes its cache.
	strikesToConvict     = 12
	readStrikesToConvict = 5
	strikeInterval       = 700 * time.Millisecond
	// peerAge is how long a pace is compared with those of others. When all disks have become slow
	// together, an older one would make the first to show it seem worse than the rest.
	peerAge = 4 * time.Second

	// A slow disk must then be fast for minProbation. The time doubles with each relapse, up to
	// maxProbation, and is reset by a day without one.
	minProbation = 2 * time.Minute
	maxProbation = time.Hour
	relapseTime  = 24 * time.Hour
)

// A PaceMeter measures the pace of a disk. The zero value is ready. It is not safe for concurrent
// use.
type PaceMeter struct{ current, previous paceSpan }

// A paceSpan has the fastest call of the second that starts with a call.
type paceSpan struct {
	began   time.Time
	fastest time.Duration
}

// Note records a write or a read that has ended now.
func (m *PaceMeter) Note(now time.Time, took time.Duration) {
	took = max(took, 1)
	if now.Sub(m.current.began) >= time.Second {
		m.previous = m.current
		m.current = paceSpan{now, took}
	}
	m.current.fastest = min(m.current.fastest, took)
}

// Pace returns the time of the fastest recent call, or 0 if there was none.
func (m *PaceMeter) Pace(now time.Time) (pace time.Duration) {
	for _, span := range [...]paceSpan{m.previous, m.current} {
		if now.Sub(span.began) < 2*time.Second && (pace == 0 || span.fastest < pace) {
			pace = span.fastest
		}
	}
	return pace
}

// A Verdict is what a Judge has found about one disk.
type Verdict struct {
	Slow bool
	// The paces of the disk and of its peers, when it was last slower than they. They are 0 in a
	// verdict that has been adopted.
	Pace, Peers time.Duration
}

// A Judge decides which of some disks are slow. The zero value knows none. It is not safe for
// concurrent use.
type Judge[ID comparable] struct {
	OfReads bool // the paces are those of reads
	// Alike, if set, reports whether two disks are compared with each other.
	Alike func(a, b ID) bool

	records map[ID]*paceRecord
}

type paceRecord struct {
	Verdict
	latest   time.Duration // the last pace that was not 0
	latestAt time.Time

	strikes  int
	struckAt time.Time

	fastSince   time.Time // zero unless it is slow, and on probation
	probation   time.Duration
	acquittedAt time.Time
}

// Adopt takes over the verdict of an earlier Judge that a disk is slow, unless this one knows it.
func (j *Judge[ID]) Adopt(id ID) {
	if j.records[id] == nil {
		r := j.record(id)
		r.Slow = true
		r.probation = minProbation
	}
}

func (j *Judge[ID]) record(id ID) *paceRecord {
	if j.records == nil {
		j.records = map[ID]*paceRecord{}
	}
	if j.records[id] == nil {
		j.records[id] = &paceRecord{}
	}
	return j.records[id]
}

// Observe records the pace of a disk, about once a second. A pace of 0 changes no verdict, so time
// alone does not either.
func (j *Judge[ID]) Observe(now time.Time, id ID, pace time.Duration) {
	r := j.record(id)
	if pace <= 0 {
		return
	}
	r.latest, r.latestAt = pace, now

	if r.Slow {
		j.reconsider(now, id, r)
		return
	}
	if pace < SlowFloor {
		r.strikes = 0
		return
	}

	switch peers := j.peersOf(id, now.Add(-peerAge)); {
	case peers == 0:
	case pace < SlowFactor*peers:
		r.strikes = 0
	case now.Sub(r.struckAt) >= strikeInterval:
		r.strike(now, peers, j.strikesNeeded())
	}
}

func (j *Judge[ID]) strikesNeeded() int {
	if j.OfReads {
		return readStrikesToConvict
	}
	return strikesToConvict
}

func (r *paceRecord) strike(now time.Time, peers time.Duration, needed int) {
	r.strikes++
	r.struckAt = now
	if r.strikes < needed {
		return
	}

	r.Verdict = Verdict{true, r.latest, peers}
	r.strikes = 0
	if now.Sub(r.acquittedAt) > relapseTime {
		r.probation = minProbation
	} else {
		r.probation = min(2*r.probation, maxProbation)
	}
}

// reconsider applies the latest pace of a slow disk. It takes half the factor to be acquitted.
func (j *Judge[ID]) reconsider(now time.Time, id ID, r *paceRecord) {
	var peers time.Duration
	if r.latest >= SlowFloor {
		peers = j.peersOf(id, time.Time{})
	}

	switch {
	case r.latest >= SlowFloor && r.latest >= SlowFactor/2*peers:
		r.Pace, r.Peers = r.latest, peers
		r.fastSince = time.Time{}
	case r.fastSince.IsZero():
		r.fastSince = now
	case now.Sub(r.fastSince) >= r.probation:
		r.Verdict = Verdict{}
		r.fastSince = time.Time{}
		r.acquittedAt = now
	}
}

// peersOf returns the pace that most of the other disks have reached since some time, or 0. A disk
// is thus not slow merely because a few are fast.
func (j *Judge[ID]) peersOf(id ID, since time.Time) time.Duration {
	var paces []time.Duration
	for other, peer := range j.records {
		if other != id && peer.latestAt.After(since) && (j.Alike == nil || j.Alike(id, other)) {
			paces = append(paces, peer.latest)
		}
	}
	if len(paces) == 0 {
		return 0
	}
	slices.Sort(paces)
	return paces[len(paces)/2]
}

// Verdict returns the present verdict on a disk.
func (j *Judge[ID]) Verdict(id ID) Verdict {
	if r := j.records[id]; r != nil {
		return r.Verdict
	}
	return Verdict{}
}

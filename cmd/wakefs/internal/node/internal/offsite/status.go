package offsite

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// lateAfter is for how many intervals changes may wait before that is a problem.
const lateAfter = 4

// activity is what a leader knows only in memory.
type activity struct {
	term  meta.Term
	saved uint64 // the term's Changes that the newest point has
	// waitingSince is when the first change was seen that no point has, or zero.
	waitingSince time.Time
	progress     *admin.OffsiteProgress // immutable; nil unless the writer works
	cloneSeen    time.Time              // when a clone was last found to have been refused
	// broken is why the bucket is known to lack an intact, newest point of this site. Only the next
	// point clears it: an outage does not make the copy sound again.
	broken error

	writeErr, pruneErr, refillErr, fetchErr error
}

// A tracker guards the activity. The zero value is ready to use.
type tracker struct {
	mu  sync.Mutex
	now activity
}

func (t *tracker) update(change func(*activity)) activity {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.now)
	return t.now
}

func (t *tracker) get() activity { return t.update(func(*activity) {}) }

func (t *tracker) reset() { t.update(func(a *activity) { *a = activity{} }) }

func (t *tracker) setProgress(p *admin.OffsiteProgress) {
	t.update(func(a *activity) { a.progress = p })
}

// observe notices changes. A new term counts as one, because those of the last are unknown.
func (t *tracker) observe(term meta.Term) activity {
	return t.update(func(a *activity) {
		if a.term != term {
			*a = activity{term: term, waitingSince: time.Now()}
		}
		if a.waitingSince.IsZero() && term.Changes() != a.saved {
			a.waitingSince = time.Now()
		}
	})
}

// Status describes the copy. It does not use the bucket.
func (s *Service) Status() (admin.Offsite, error) {
	term, err := s.o.Meta.Term()
	if err != nil {
		return admin.Offsite{}, err
	}
	t, err := s.targetIn(term)
	switch {
	case errors.Is(err, errOff):
		return admin.Offsite{State: admin.OffsiteOff}, nil
	case errors.Is(err, errLocked):
		return admin.Offsite{State: admin.OffsiteLocked, Late: true}, nil
	case err != nil:
		return admin.Offsite{}, err
	}
	a := s.status.observe(term)
	j, _, err := readNote[journal](term, journalNote)
	if err != nil {
		return admin.Offsite{}, err
	}
	report, err := assess(term)
	if err != nil {
		return admin.Offsite{}, err
	}
	st := admin.Offsite{
		State: admin.OffsiteReadOnly, URL: t.Recovery.URL,
		Every: t.Every.Seconds(), Keep: t.Keep.Seconds(), Limit: t.Limit,
		Point: j.Point, PointAt: j.Taken, PointAge: ageAt(s.now(), j.Taken).Seconds(),
		RefillStripes: report.Offsite.Stripes, RefillBytes: report.Offsite.Bytes, RefillError: textOf(a.refillErr),
		Browse: t.Browse, AwaitsNodes: t.Nodes,
	}
	if st.RefillStripes > 0 {
		st.Error = textOf(a.fetchErr)
	}
	if !t.Browse {
		waiting := max(ageAt(time.Now(), a.waitingSince), ageAt(s.now(), j.WaitingSince))
		st.Waiting = waiting.Seconds()
		st.Late = waiting >= lateAfter*t.Every || a.broken != nil
	}
	if !t.ReadOnly {
		st.State, st.Progress = admin.OffsiteOn, a.progress
		st.Error = textOf(cmp.Or(a.writeErr, a.broken, a.pruneErr))
		if st.Error == "" && time.Since(a.cloneSeen) < reportCloneFor {
			st.Error = errCloneRefused.Error()
		}
	}
	_, unsent, err := countBytes(term)
	st.WaitingBytes = unsent - min(unsent, report.Lost.Bytes-report.Offsite.Bytes)
	return st, err
}

// CanFetch reports whether stripes can be read from a copy. It works on any node.
func (s *Service) CanFetch(ctx context.Context) (bool, error) {
	sealed, err := s.o.Session.Note(ctx, settingsNote)
	if err != nil {
		return false, err
	}
	_, err = s.targetOf(sealed)
	return err == nil, nil
}

// ageAt returns 0 for the zero time, and a positive age for any other.
func ageAt(now, then time.Time) time.Duration {
	if then.IsZero() {
		return 0
	}
	return max(now.Sub(then), time.Millisecond)
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func assess(term meta.Term) (protection.Report, error) {
	m, err := term.Map()
	if err != nil {
		return protection.Report{}, err
	}
	census, err := term.Census()
	return protection.Assess(&m, census), err
}

// countBytes returns the bytes of the live stripes that have a usable location, and of the others.
func countBytes(term meta.Term) (sent, unsent uint64, err error) {
	census, err := term.Census()
	for i := range census {
		sent += census[i].OffsiteBytes
		unsent += census[i].Bytes - census[i].OffsiteBytes
	}
	return sent, unsent, err
}

// A meter reports the progress of one phase.
type meter struct {
	now    admin.OffsiteProgress
	report func(*admin.OffsiteProgress)
}

func startPhase(report func(*admin.OffsiteProgress), phase string, bytes uint64) *meter {
	m := &meter{admin.OffsiteProgress{Phase: phase, Of: bytes}, report}
	m.add(0)
	return m
}

func (m *meter) add(bytes uint64) {
	m.now.At = min(m.now.At+bytes, m.now.Of)
	m.report(new(m.now))
}

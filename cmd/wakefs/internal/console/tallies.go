package console

import "time"

// The open pages that count the same folder for the same reader share one tally. It ends with the
// last of their streams.

type tallyKey struct {
	dir    string
	deep   bool
	reader string // the key of the login; empty for those who see everything
}

// tallyOf returns the tally of a folder. Outside a stream, that is a new one.
func (r *request) tallyOf(dir string, deep bool) *tally {
	if r.memory.tallies == nil {
		return new(tally)
	}
	key := tallyKey{dir: dir, deep: deep}
	if !r.user.Viewer() {
		key.reader = r.user.session.Key
	}
	if t := r.memory.tallies[key]; t != nil {
		return t
	}

	r.s.mu.Lock()
	t := r.s.tallies[key]
	if t == nil {
		t = new(tally)
		r.s.tallies[key] = t
	}
	t.streams++
	r.s.mu.Unlock()

	r.memory.tallies[key] = t
	t.countSoon()
	return t
}

// countSoon ends the rest of a tally, so that a page which has just been opened is up to date.
func (t *tally) countSoon() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rested, t.due = time.Time{}, time.Time{}
	if t.after == "" {
		t.begun = time.Time{}
	}
}

// releaseTallies is called at the end of a stream.
func (r *request) releaseTallies() {
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	for key, t := range r.memory.tallies {
		t.streams--
		if t.streams == 0 {
			delete(r.s.tallies, key)
		}
	}
}

package locks

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Limits of the history. Beyond them it forgets, and a lost lock can go unnoticed.
const (
	maxHistoryFiles  = 16 << 10 // in each of its two generations
	maxHistoryRanges = 64       // for each file
)

// history knows which sessions were the last to be granted each range, even if they have released
// it. A session that reclaims a lock learns from it whether another has had that lock meanwhile.
type history struct{ young, old map[lockKey]*fileLocks }

func bySession(l heldLock) heldLock {
	l.owner = 0
	return l
}

func (h *history) of(key lockKey) *fileLocks {
	if f := h.young[key]; f != nil {
		return f
	}
	return h.old[key]
}

// granted records a new lock, which displaces those that it excludes.
func (h *history) granted(key lockKey, l heldLock) {
	l = bySession(l)
	f := h.of(key)
	if f == nil || len(f.held) > maxHistoryRanges {
		f = &fileLocks{}
	}
	if h.young == nil || len(h.young) >= maxHistoryFiles {
		h.young, h.old = map[lockKey]*fileLocks{}, h.young
	}
	h.young[key] = f
	covers := func(o heldLock) bool {
		return o.session == l.session && o.typ >= l.typ && o.start <= l.start && l.end <= o.end
	}
	if slices.ContainsFunc(f.held, covers) {
		return
	}
	for other, found := f.conflict(l); found; other, found = f.conflict(l) {
		f.put(heldLock{lockOwner: other.lockOwner, typ: fs.Unlock, start: l.start, end: l.end})
	}
	f.put(l)
}

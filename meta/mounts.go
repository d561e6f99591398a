package meta

import (
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Mount is a session of a mount, which keeps what it reads: others' changes of that wait until it has let go, see recall.go.
type Mount struct {
	Name   string        // HOST:DIR
	Heard  time.Time     // when it last said that it lives
	Gone   bool          // it has been silent for so long that nobody waits for it any more
	Wait   time.Duration // the longest that a change has waited for it, in the last minute or two
	Waited time.Duration // that changes have waited for it in all, since it came to this leader
}

// expiredMountTTL is how long a mount that has gone without a word is remembered, unless it comes back.
const expiredMountTTL = 24 * time.Hour

// Mounts tells of all mounts that this node has heard of since it leads.
func (n *Node) Mounts() []Mount {
	now := n.opts.Clock()
	var out []Mount
	t := &n.sessions
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, s := range t.byID {
		if name, ok := strings.CutPrefix(s.name, fs.MountSession); ok {
			m := Mount{Name: name, Heard: time.Unix(0, s.lastSeen.Load())}
			m.Wait, m.Waited = n.leases.Delays(id)
			out = append(out, m)
		}
	}
	for name, seen := range t.expired {
		if now-seen > int64(expiredMountTTL) {
			delete(t.expired, name)
		} else if name, ok := strings.CutPrefix(name, fs.MountSession); ok {
			out = append(out, Mount{Name: name, Heard: time.Unix(0, seen), Gone: true})
		}
	}
	return out
}

// delays is how long changes have waited for a session to let go of what it kept.
type delays struct {
	total time.Duration
	worst [2]time.Duration // in this minute and the one before
	began time.Time        // when this minute did
}

func (w *delays) add(d time.Duration, now time.Time) {
	w.rotate(now)
	w.total += d
	w.worst[0] = max(w.worst[0], d)
}

func (w *delays) rotate(now time.Time) {
	switch past := now.Sub(w.began); {
	case past >= 2*time.Minute:
		w.worst, w.began = [2]time.Duration{}, now
	case past >= time.Minute:
		w.worst, w.began = [2]time.Duration{0, w.worst[0]}, now
	}
}

// Delays tells how long a change has waited for a session at most in the last minute or two, and all together.
func (k *keepers) Delays(id fs.SessionID) (worst, all time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.holders[id]
	if s == nil {
		return 0, 0
	}
	s.delays.rotate(k.now())
	return max(s.delays.worst[0], s.delays.worst[1]), s.delays.total
}

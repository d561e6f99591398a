package meta

import (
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
		if s.kind == fs.SessionMount {
			_, label := fs.ParseSessionName(s.name)
			m := Mount{Name: label, Heard: time.Unix(0, s.lastSeen.Load())}
			m.Wait, m.Waited = n.leases.Delays(id)
			out = append(out, m)
		}
	}
	for name, seen := range t.expired {
		if now-seen > int64(expiredMountTTL) {
			delete(t.expired, name)
		} else if kind, label := fs.ParseSessionName(name); kind == fs.SessionMount {
			out = append(out, Mount{Name: label, Heard: time.Unix(0, seen), Gone: true})
		}
	}
	return out
}

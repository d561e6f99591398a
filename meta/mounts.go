package meta

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Mount describes the session of a mount. A mount caches metadata under a lease, so the changes of
// other sessions wait until it has confirmed their invalidations.
type Mount struct {
	Name   string        // HOST:DIR
	Heard  time.Time     // its last keep-alive or Tx
	Gone   bool          // its session has expired, so no change waits for it
	Wait   time.Duration // the longest wait of a change for it, in the last one to two minutes
	Waited time.Duration // the sum of all such waits since it registered with this leader
}

// expiredMountTTL is how long a mount whose session has expired stays listed, unless it returns.
const expiredMountTTL = 24 * time.Hour

// Mounts returns the mounts that this node has seen since it became the leader.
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

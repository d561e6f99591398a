package meta

import (
	"context"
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

// AwaitCaches waits until no mount has a lease on what the Txs accepted so far have changed, and a
// sole mount, which has no leases, has handled those that are applied. Each takes at most
// fs.LeaseExpiry.
//
// Only the session that proposes a Tx waits for its invalidations, and others can read its effects
// sooner. Whoever tells a user of another session's work calls AwaitCaches first.
func (n *Node) AwaitCaches(ctx context.Context) error {
	n.proposer.Lock()
	leading := n.proposer.leading
	unconfirmed := n.leases.Unconfirmed()
	n.leases.IncludeOldLeases(&unconfirmed)
	n.proposer.Unlock()
	if !leading { // only the leader gets confirmations
		return fs.Sleep(ctx, fs.LeaseExpiry)
	}
	unconfirmed.Wait(ctx)
	n.awaitSoleMount(ctx)
	return ctx.Err()
}

// AwaitKernelWith sets a function for AwaitCaches. It waits until the kernel of this process's
// mount knows of the changes that the mount has read from the feed, or until its context ends.
func (n *Node) AwaitKernelWith(await func(context.Context)) { n.awaitKernel.Store(&await) }

// awaitSoleMount waits for a mount that learns of changes only from the feed.
func (n *Node) awaitSoleMount(ctx context.Context) {
	s := n.sessions.soleMount()
	if s == nil || s.fed.Load() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, fs.LeaseExpiry)
	defer cancel()

	for end := n.feed.EndFor(s.id); s.fed.Load() < end; {
		if fs.Sleep(ctx, time.Millisecond) != nil {
			return
		}
	}
	if await := n.awaitKernel.Load(); await != nil {
		(*await)(ctx)
	}
}

// soleMount returns the session of the only mount, or nil.
func (t *sessionTable) soleMount() (sole *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.byID {
		if s.kind != fs.SessionMount {
			continue
		}
		if sole != nil {
			return nil
		}
		sole = s
	}
	return sole
}

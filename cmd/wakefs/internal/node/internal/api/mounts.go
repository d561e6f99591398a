package api

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// mountHandlers list the mounts of the cluster.
type mountHandlers struct {
	meta     *meta.Node
	forward  *forwarder
	removals *removals
}

// removals remembers from which hosts nodes were removed. A removed node cannot close its mount's
// session, which the leader would then list as unreachable for a day. Every node keeps this record,
// since it may be the next leader.
type removals struct {
	mu    sync.Mutex
	nodes []fs.Member
	hosts map[string]time.Time // when a node of each was last removed
}

func (r *removals) observe(nodes []fs.Member, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, old := range r.nodes {
		if !slices.ContainsFunc(nodes, func(o fs.Member) bool { return o.ID == old.ID }) {
			if r.hosts == nil {
				r.hosts = map[string]time.Time{}
			}
			r.hosts[old.Name] = now
		}
	}
	r.nodes = nodes
}

// removalGrace is how long after a removal the node's mount may still count as heard: a new leader
// counts every session as heard until it expires.
const removalGrace = time.Minute

// explains reports whether a mount has fallen silent with or before the removal of a node on its
// host. The session of a mount names only the host, not the node.
func (r *removals) explains(m *meta.Mount, now time.Time) bool {
	host := m.Name
	if i := strings.IndexAny(host, ":,"); i >= 0 {
		host = host[:i]
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	at, removed := r.hosts[host]
	return removed && m.Heard.Before(at.Add(removalGrace)) && (m.Gone || now.Sub(m.Heard) >= silentAfter)
}

// mountList is the call that lists all mounts. Only the leader knows them.
const mountList = "mount.list"

const (
	// silentAfter is when a mount counts as silent: partitioned, overloaded or stopped. Mounts send
	// a heartbeat every two seconds.
	silentAfter = 6 * time.Second
	// slowFrom is the delay of other mounts' changes at which a mount counts as slow.
	slowFrom = 100 * time.Millisecond
)

// mounts returns the mounts that this leader knows, sorted by name.
func (h *mountHandlers) mounts(context.Context, struct{}) ([]admin.Mount, error) {
	all := h.meta.Mounts()
	for i := range all {
		all[i].Name = strings.ToValidUTF8(all[i].Name, "\uFFFD")
	}
	slices.SortFunc(all, func(a, b meta.Mount) int { return cmp.Or(cmp.Compare(a.Name, b.Name), b.Heard.Compare(a.Heard)) })
	// drop earlier sessions of the same mount
	all = slices.CompactFunc(all, func(a, b meta.Mount) bool { return a.Name == b.Name })
	out := []admin.Mount{}
	for i := range all {
		if !h.removals.explains(&all[i], time.Now()) {
			out = append(out, mountRow(&all[i], time.Now()))
		}
	}
	return out, nil
}

func mountRow(m *meta.Mount, now time.Time) admin.Mount {
	silent := max(now.Sub(m.Heard), 0)
	row := admin.Mount{
		Name: m.Name, State: admin.MountOK, Silent: silent.Seconds(), Wait: m.Wait.Seconds(), Waited: m.Waited.Seconds(),
	}
	switch {
	case m.Gone:
		row.State = admin.MountAway
	case silent >= silentAfter:
		row.State = admin.MountSilent
	case m.Wait >= slowFrom:
		row.State = admin.MountSlow
	}
	return row
}

// allMounts asks the leader for the mounts. A status is useful without them, so it returns none if
// the leader has just been elected.
func (h *mountHandlers) allMounts(ctx context.Context) (list []admin.Mount) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	b, err := h.forward.toLeader(mountList, jsonCall(h.mounts))(ctx, nil)
	if err == nil {
		_ = json.Unmarshal(b, &list)
	}
	return list
}

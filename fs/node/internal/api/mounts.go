package api

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// mountHandlers list the mounts of the cluster.
type mountHandlers struct {
	meta    *meta.Node
	forward *forwarder
}

// mountList is the name of the call that tells of all mounts. Who leads knows them.
const mountList = "mount.list"

const (
	// silentAfter is when a mount is cut off, busy or halted: it says every two seconds that it is there.
	silentAfter = 6 * time.Second
	// slowFrom is how long a change may wait for another machine's mount before somebody notices.
	slowFrom = 100 * time.Millisecond
)

// mounts are those that this node, which leads, has heard of, by name.
func (h *mountHandlers) mounts(context.Context, struct{}) ([]admin.Mount, error) {
	all := h.meta.Mounts()
	for i := range all {
		all[i].Name = strings.ToValidUTF8(all[i].Name, "\uFFFD")
	}
	slices.SortFunc(all, func(a, b meta.Mount) int { return cmp.Or(cmp.Compare(a.Name, b.Name), b.Heard.Compare(a.Heard)) })
	all = slices.CompactFunc(all, func(a, b meta.Mount) bool { return a.Name == b.Name }) // the others are of earlier lives
	out := []admin.Mount{}
	for i := range all {
		out = append(out, mountRow(&all[i], time.Now()))
	}
	return out, nil
}

func mountRow(m *meta.Mount, now time.Time) admin.Mount {
	silent := max(now.Sub(m.Heard), 0)
	row := admin.Mount{Name: m.Name, State: admin.MountOK, Silent: silent.Seconds(), Wait: m.Wait.Seconds(), Waited: m.Waited.Seconds()}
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

// allMounts asks whoever leads. A status is of use without them, so there are none if that node is of an older release, or just begins to lead.
func (h *mountHandlers) allMounts(ctx context.Context) (list []admin.Mount) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	b, err := h.forward.where(mountList, answer(h.mounts))(ctx, nil)
	if err == nil {
		_ = json.Unmarshal(b, &list)
	}
	return list
}

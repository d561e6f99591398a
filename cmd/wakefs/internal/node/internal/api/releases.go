package api

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A formerRelease is the release of a process that does not name it in its reports.
type formerRelease struct {
	started time.Time
	release string
}

// addFormerReleases asks the nodes whose reports lack a release for their status, which has it.
// That is expensive, so each process is asked once.
func (h *reporter) addFormerReleases(ctx context.Context, reports map[string]*report) {
	ctx, cancel := context.WithTimeout(ctx, 2*reportTimeout) // its status may wait for a report
	defer cancel()

	var calls sync.WaitGroup
	for _, o := range h.peers.Nodes() {
		r := reports[o.ID]
		if r == nil || r.Starting || r.Release != "" || o.ID == h.peers.Self() {
			continue
		}
		known, _ := h.formerReleases.Load(o.ID)
		if f, ok := known.(formerRelease); ok && r.Traffic != nil && f.started.Equal(r.Traffic.Since) {
			r.Release = f.release
			continue
		}

		calls.Go(func() {
			r.Release = admin.EarlierRelease
			st, err := peers.Call[admin.Status](ctx, h.peers, o.Addr, string(admin.GetStatus), nil)
			if err != nil {
				return
			}
			if st.Version != "" && st.Version != h.release { // a build without a commit has only a number
				r.Release = st.Version
			}
			if r.Traffic != nil {
				h.formerReleases.Store(o.ID, formerRelease{r.Traffic.Since, r.Release})
			}
		})
	}
	calls.Wait()
}

// withReleases completes the response to "node.list" of a leader whose release names no releases.
func (h *reporter) withReleases(list call) call {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		b, err := list(ctx, req)
		var nodes []admin.Node
		if err != nil || json.Unmarshal(b, &nodes) != nil || len(admin.Releases(nodes)) > 0 {
			return b, err
		}

		reports := h.collect(ctx)
		h.addFormerReleases(ctx, reports)
		for i := range nodes {
			if r := reports[nodes[i].ID]; r != nil {
				nodes[i].Release = r.Release
			}
		}
		return json.Marshal(nodes)
	}
}

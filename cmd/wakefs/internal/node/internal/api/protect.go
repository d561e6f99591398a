package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// protectHandlers serve `wakefs protect`. They run on the leader.
type protectHandlers struct {
	session fs.Meta
	status  *statusHandlers
	clock   func() int64
}

// protect changes the setting as requested, and reports on it.
func (h *protectHandlers) protect(ctx context.Context, q admin.ProtectRequest) (admin.ProtectAnswer, error) {
	old, setting, err := h.requested(ctx, q)
	if err == nil && setting != old.WithDefaults() && !q.DryRun {
		err = h.store(ctx, old, setting)
	}
	if err != nil {
		return admin.ProtectAnswer{}, err
	}
	reports := h.status.reporter.collect(ctx)
	cluster, err := h.status.settledMap(ctx, reports)
	if err != nil {
		return admin.ProtectAnswer{}, err
	}
	cluster.Protection = setting
	reachable := withoutSilent(cluster, reports)
	p, data, err := h.status.assessor.assess(ctx, reachable, !q.DryRun)
	if err == nil {
		err = h.status.assessor.discount(ctx, p, reachable, reports, uncheckedDisks(&cluster, reports))
	}
	if err != nil {
		return admin.ProtectAnswer{}, err
	}
	rows, err := h.status.nodes.rows(ctx, &cluster, nil, rolesOf(h.status.reporter.meta), 0)
	if err != nil {
		return admin.ProtectAnswer{}, err
	}
	facts := diagnosis.Facts{Nodes: addReports(rows, reports), Data: data}
	h.status.assessor.addNodes(p, facts.Nodes)
	return admin.ProtectAnswer{
		Protection: *p, Unreadable: data.Unreadable.Bytes, Remarks: diagnosis.Remarks(facts), DryRun: q.DryRun,
	}, nil
}

// requested returns the stored setting, which is zero if there is none, and the one that q asks
// for.
func (h *protectHandlers) requested(ctx context.Context, q admin.ProtectRequest) (old, next fs.Protection, err error) {
	against := fs.FailureDomain(q.Against)
	if !slices.Contains([]fs.FailureDomain{"", fs.DiskDomain, fs.NodeDomain, fs.ZoneDomain}, against) {
		return old, next, fs.Errorf("protect", fs.KindInvalid, "", "against %q: need disk, node or zone", q.Against)
	}
	if q.Failures < 0 || q.Failures > fs.MaxFailures {
		return old, next, fs.Errorf("protect", fs.KindInvalid, "", "%d failures: need 1 or 2", q.Failures)
	}
	m, err := h.session.ClusterMap(ctx)
	old = m.Protection
	next = fs.Protection{Against: cmp.Or(against, old.Against), Failures: cmp.Or(q.Failures, old.Failures)}
	return old, next.WithDefaults(), err
}

// store replaces the setting old. It fails with KindConflict if that has changed meanwhile.
func (h *protectHandlers) store(ctx context.Context, old, next fs.Protection) error {
	op := &fs.PutNote{Name: fs.ProtectionNote, Value: next.Append(nil)}
	if old != (fs.Protection{}) {
		op.Old = old.Append(nil)
	}
	_, err := h.session.Propose(ctx, &fs.Tx{Time: h.clock(), Ops: []fs.Op{op}}, fs.Committed)
	return err
}

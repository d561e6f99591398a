package api

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// upgradeHandlers serve `wakefs upgrade`.
type upgradeHandlers struct {
	meta     *meta.Node
	session  fs.Meta
	reporter *reporter
}

func (h *upgradeHandlers) upgrade(ctx context.Context, q admin.UpgradeRequest) (admin.Format, error) {
	was, err := h.meta.Format()
	if err == nil && !was.Begun {
		err = h.checkNodes(ctx)
	}
	if err != nil || q.Check {
		return describeFormat(was), err
	}
	if err := h.meta.Upgrade(ctx); err != nil {
		return admin.Format{}, err
	}
	now, err := h.meta.Format()
	return describeFormat(now), err
}

func (h *upgradeHandlers) checkNodes(ctx context.Context) error {
	knows := func(r *report) bool { return r.Format != nil && r.Format.Newest >= meta.NewestFormat }
	return h.reporter.checkReleases(ctx, h.session, "upgrade", "runs an earlier release; install this one there first", knows)
}

// checkReleases returns an error unless the report of every node satisfies knows. A node that does
// not know a new format would stop serving, and could cost the cluster its last possible leader.
func (h *reporter) checkReleases(
	ctx context.Context, session fs.Meta, op, complaint string, knows func(*report) bool,
) error {
	members, err := session.Members(ctx)
	if err != nil {
		return err
	}
	reports := h.collect(ctx)
	for _, m := range members {
		switch r := reports[m.ID]; {
		case m.Role != fs.NodeMember || m.Addr == "": // it has never run as a member
		case r == nil || r.Starting:
			return fs.Errorf(op, fs.KindConflict, "", "node %s (%s) does not respond, so its release is unknown; "+
				"bring it back, or remove it with `wakefs node remove`", m.Name, m.Addr)
		case !knows(r):
			return fs.Errorf(op, fs.KindUnsupported, "", "node %s (%s) %s", m.Name, m.Addr, complaint)
		}
	}
	return nil
}

func describeFormat(f meta.FormatState) admin.Format {
	out := admin.Format{Newest: meta.NewestFormat, State: admin.FormatOld}
	switch {
	case f.Complete:
		out.State = admin.FormatNewest
	case f.Begun:
		out.State = admin.FormatUpgrading
	}
	return out
}

// formatOf returns the state of a replica's format, or nil if the replica has stopped.
func formatOf(replica *meta.Node) *admin.Format {
	f, err := replica.Format()
	if err != nil {
		return nil
	}
	return new(describeFormat(f))
}

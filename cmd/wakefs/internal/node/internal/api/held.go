package api

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/mount/hold"
)

// A Credential is something that a restore or recovery holds.
type Credential struct {
	admin.HeldCredential
	ID hold.ID
}

// heldHandlers serve `wakefs resume`, on any node.
type heldHandlers struct {
	holds       *hold.List
	credentials func(context.Context) ([]Credential, error)
	trust       *trust.Authority
}

// held returns the credentials that are held, and have not been removed.
func (h *heldHandlers) held(ctx context.Context) ([]Credential, error) {
	ids, err := h.holds.Current(ctx)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	all, err := h.credentials(ctx)
	return slices.DeleteFunc(all, func(c Credential) bool { return !ids[c.ID] }), err
}

func (h *heldHandlers) list(ctx context.Context, _ admin.None) (list admin.List[admin.HeldCredential], err error) {
	held, err := h.held(ctx)
	for _, c := range held {
		list = append(list, c.HeldCredential)
	}
	return list, err
}

func (h *heldHandlers) resume(ctx context.Context, q admin.ResumeRequest) (resumed admin.List[admin.HeldCredential], err error) {
	held, err := h.held(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range q.Names {
		if !slices.ContainsFunc(held, func(c Credential) bool { return c.Name == name }) {
			return nil, fs.Errorf("resume", fs.KindNotFound, name, "it is not held; `wakefs resume` shows the names")
		}
	}

	chosen := map[hold.ID]bool{}
	for _, c := range held {
		if q.All || slices.Contains(q.Names, c.Name) {
			chosen[c.ID] = true
			resumed = append(resumed, c.HeldCredential)
		}
	}
	isLast := len(resumed) == len(held) // then the IDs of removed credentials go too
	if err := h.holds.Resume(ctx, func(id hold.ID) bool { return isLast || chosen[id] }); err != nil {
		return nil, err
	}
	return resumed, h.trust.Refresh(ctx)
}

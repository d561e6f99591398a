package api

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// tokensOf returns the IDs of the tokens that act as a user ID, and their records along with those
// of the machines that the reusable ones have admitted.
func (h *userHandlers) tokensOf(ctx context.Context, uid uint32) (ids []string, records []fs.Member, err error) {
	members, err := h.homes.files.Meta().Members(ctx)
	for _, m := range members {
		if m.Folder == 0 || m.User.UID != uid {
			continue
		}
		records = append(records, m)
		if m.Token == "" {
			ids = append(ids, m.ID)
		}
	}
	return ids, records, err
}

// revokeTokensOf revokes the tokens that act as a user ID, and returns their IDs.
func (h *userHandlers) revokeTokensOf(ctx context.Context, uid uint32) (ids []string, err error) {
	err = client.RetryConflicts(func() error {
		var records []fs.Member
		if ids, records, err = h.tokensOf(ctx, uid); err != nil || len(records) == 0 {
			return err
		}

		tx := &fs.Tx{Time: h.homes.clock()}
		for _, m := range records {
			m.Epoch++ // so the Tx conflicts with the admission of another machine
			tx.Ops = append(tx.Ops, &fs.PutMember{Member: m}, &fs.DropMember{ID: m.ID})
		}
		_, err := h.homes.files.Meta().Propose(ctx, tx, fs.Committed)
		return err
	})
	return ids, err
}

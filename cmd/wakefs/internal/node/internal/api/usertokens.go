package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/account"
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

// adaptTokens passes a change of a user's groups on to her tokens.
func (h *userHandlers) adaptTokens(ctx context.Context, u *account.User, before []uint32) error {
	if slices.Equal(before, u.GIDs) {
		return nil
	}

	err := client.RetryConflicts(func() error {
		_, records, err := h.tokensOf(ctx, u.UID)
		if err != nil || len(records) == 0 {
			return err
		}

		tx := &fs.Tx{Time: h.homes.clock()}
		for _, m := range records {
			m.Epoch++
			m.User = adaptedCred(m.User, u, before)
			tx.Ops = append(tx.Ops, &fs.PutMember{Member: m})
		}
		_, err = h.homes.files.Meta().Propose(ctx, tx, fs.Committed)
		return err
	})
	if err != nil {
		return fmt.Errorf("the groups of %s have changed, but not those of her tokens; replace them: %w", u.Name, err)
	}
	return nil
}

// adaptedCred gives a token that had its user's groups her new ones. Any other only loses those
// that she has lost.
func adaptedCred(token fs.Cred, u *account.User, before []uint32) fs.Cred {
	if token.GID == before[0] && slices.Equal(token.Groups, before[1:]) {
		return u.Cred()
	}

	isLost := func(gid uint32) bool { return slices.Contains(before, gid) && !slices.Contains(u.GIDs, gid) }
	token.Groups = slices.DeleteFunc(slices.Clone(token.Groups), isLost)
	if isLost(token.GID) {
		token.GID = u.GIDs[0]
	}
	return token
}

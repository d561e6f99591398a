package trust

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// No machine outlives the reusable token that admitted it. An admission and a revocation each raise
// the epoch of the token's record in their Tx, so if they overlap, the later one has a conflict and
// starts over.

// admitAnother admits a machine with a reusable token that the caller has checked.
func (a *Authority) admitAnother(ctx context.Context, token fs.Member, q Request) (Answer, error) {
	if len(*a.list.byID.Load()) >= maxMembers {
		return Answer{}, errTooManyMembers
	}
	now := a.now().UnixNano()
	m := fs.Member{
		ID: NewID(), Role: fs.MountMember, Name: printable(q.Name), Created: now, Joined: now,
		ReadOnly: token.ReadOnly, Quotas: token.Quotas, Token: token.ID, Folder: token.Folder, User: token.User,
	}
	resp, err := a.issueCredentials(&m, q.Key)
	if err != nil {
		return Answer{}, err
	}
	tx := &fs.Tx{Time: now, Ops: []fs.Op{nextEpoch(token), nextEpoch(m)}}
	if _, err := a.registry().Propose(ctx, tx, fs.Committed); err != nil {
		return Answer{}, err
	}
	return resp, a.Refresh(ctx)
}

// dropAdmitted returns the operations that revoke the machines of a token, if it is reusable. They
// fail with KindConflict if a machine was admitted or revoked since members was read.
func dropAdmitted(members []fs.Member, token string) (ops []fs.Op) {
	for _, m := range members {
		switch {
		case m.Reusable && m.ID == token:
			ops = append(ops, nextEpoch(m))
		case m.Token != "" && m.Token == token:
			ops = append(ops, nextEpoch(m), &fs.DropMember{ID: m.ID})
		}
	}
	return ops
}

// nextEpoch returns the operation that stores m, unless its record has changed since it was read.
func nextEpoch(m fs.Member) fs.Op {
	m.Epoch++
	return &fs.PutMember{Member: m}
}

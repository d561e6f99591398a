package trust

import (
	"context"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A node that is missing from the member list may have been removed, or the list may come from an
// image of a machine that is older than the node's admission. So the Tx that revokes a node also
// records its ID in a note, and only that record proves a removal.
const (
	removedNote = "removed nodes" // their IDs, oldest first, separated by spaces
	maxRemoved  = 1000            // older IDs are forgotten
)

// Revoke invalidates a token, and revokes the access of the machines that used it. It returns
// KindNotFound for an unknown ID.
func (a *Authority) Revoke(ctx context.Context, id string) error {
	err := a.drop(ctx, id)
	for fs.KindOf(err) == fs.KindConflict {
		err = a.drop(ctx, id)
	}
	if fs.KindOf(err) == fs.KindNotFound {
		return fs.Errorf("revoke", fs.KindNotFound, id, "no such token; see `wakefs token list`")
	}
	if err != nil {
		return err
	}
	return a.Refresh(ctx)
}

// drop deletes a member, and records the removal if it is a node. It returns KindConflict if
// another removal was recorded meanwhile, or the machines of a reusable token have changed.
func (a *Authority) drop(ctx context.Context, id string) error {
	members, err := a.registry().Members(ctx)
	if err != nil {
		return err
	}
	tx := &fs.Tx{Time: a.now().UnixNano(), Ops: append(dropAdmitted(members, id), &fs.DropMember{ID: id})}
	isNode := func(m fs.Member) bool { return m.ID == id && m.Role == fs.NodeMember && m.Joined != 0 }
	if slices.ContainsFunc(members, isNode) {
		old, err := a.registry().Note(ctx, removedNote)
		if err != nil {
			return err
		}
		ids := append(strings.Fields(string(old)), id)
		ids = ids[max(0, len(ids)-maxRemoved):]
		tx.Ops = append(tx.Ops, &fs.PutNote{Name: removedNote, Value: []byte(strings.Join(ids, " ")), Old: old})
	}
	_, err = a.registry().Propose(ctx, tx, fs.Committed)
	return err
}

// answerRemoval reports whether the removal of a node is on record.
func (a *Authority) answerRemoval(ctx context.Context, id string) (Answer, error) {
	note, err := a.registry().Note(ctx, removedNote)
	return Answer{Removed: slices.Contains(strings.Fields(string(note)), id)}, err
}

// RemovedAt reports whether the node at addr has a record of this node's removal. It asks without
// a certificate, since a revoked one is good for no request.
func (a *Authority) RemovedAt(ctx context.Context, addr string) (bool, error) {
	resp, err := requestAdmission(ctx, sha256.Sum256(a.Cert), addr, Request{Member: a.node, AskRemoved: true, History: true})
	return resp.Removed, err
}

package client

import (
	"context"
	"errors"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// This file has what differs on a machine whose token is for one folder.

// secure returns a new handle once the leader has recorded its use, even if it only reads. That
// record lets a confined machine go on using the file when it leaves the folder. If it has left
// already, secure releases the handle and returns KindNotFound.
func (h *Handle) secure(ctx context.Context) (*Handle, error) {
	f, c := h.f, h.f.c
	if !c.confined() || !c.recordsUse() {
		return h, nil
	}
	f.mu.Lock()
	f.mu.pinned = true
	current := f.useChangeLocked() == fs.UseUnchanged
	f.mu.Unlock()
	if current {
		return h, nil
	}

	err := c.finish(ctx, func(ctx context.Context) error { return f.recordUseNow(ctx, nil, fs.Queued) })
	// If the leader cannot take the record, the file is usable while it is inside.
	kind := fs.KindOf(err)
	if err == nil || kind == fs.KindNoSpace || kind == fs.KindReadOnly || kind == fs.KindAccess {
		return h, nil
	}
	if ctx.Err() != nil { // a killed caller must not wait for the end of an outage
		go c.releaseAbandoned(context.WithoutCancel(ctx), h)
		return nil, err
	}
	return nil, errors.Join(err, h.Release(ctx))
}

func (c *Client) releaseAbandoned(ctx context.Context, h *Handle) {
	if err := h.Release(ctx); err != nil {
		c.o.Log.Warn("cannot record that a file is closed", "ino", h.f.ino, "err", err)
	}
}

// changeOwner calls set for a change of attributes.
// If root on a confined machine asks for an owner or a group that the token's user cannot give, the
// file keeps its own, as on a file system without owners. rsync -a sets no mode and no time after a
// chown that has failed.
func (c *Client) changeOwner(
	ctx context.Context, cred *fs.Cred, op *fs.SetAttr, set func(*fs.SetAttr) (fs.Attr, error),
) (fs.Attr, error) {
	isRoot := cred != nil && cred.UID == 0
	if op.Set&(fs.SetUID|fs.SetGID) == 0 || !isRoot || !c.confined() {
		return set(op)
	}
	before, err := c.GetAttr(ctx, op.Ino)
	if err != nil {
		return before, err
	}

	possible := *op
	possible.UID = before.UID
	a, err := set(&possible)
	if fs.KindOf(err) == fs.KindPermission && op.Set&fs.SetGID != 0 && op.GID != before.GID {
		possible.GID = before.GID
		a, err = set(&possible)
	}

	ignored := op.Set&fs.SetUID != 0 && a.UID != op.UID || op.Set&fs.SetGID != 0 && a.GID != op.GID
	if err == nil && ignored {
		warnOfOwners.Do(func() {
			c.o.Log.Warn("root has given a file to another owner or group, which has no effect: with a token for "+
				"one folder, files belong to the token's user", "uid", a.UID)
		})
	}
	return a, err
}

// warnOfOwners limits that warning to one in a process, which serves one mount.
var warnOfOwners sync.Once

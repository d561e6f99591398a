package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Lookup returns the attributes of a directory entry, including this client's uncommitted changes.
// It finds fs.PastName in the root, so the caller must enforce fs.Attr.Now.
func (c *Client) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	attr, err := c.meta.Lookup(ctx, dir, name)
	if dir == fs.RootIno && name == fs.PastName && fs.KindOf(err) == fs.KindNotFound {
		return c.meta.GetAttr(ctx, fs.PastIno)
	}
	if err == nil {
		err = c.Overlay(ctx, &attr)
	}
	return attr, err
}

// GetAttr returns an inode's attributes, including this client's uncommitted changes.
func (c *Client) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	f := c.peek(ino)
	if f == nil {
		return c.meta.GetAttr(ctx, ino)
	}
	for {
		edits := f.editCount()
		attr, err := c.meta.GetAttr(ctx, ino)
		if err != nil || f.overlay(&attr, edits) {
			return attr, err
		}
	}
}

// Overlay updates committed attributes with this client's uncommitted changes, if the file is open.
func (c *Client) Overlay(ctx context.Context, a *fs.Attr) error {
	if !a.IsRegular() || c.peek(a.Ino) == nil {
		return nil
	}
	fresh, err := c.GetAttr(ctx, a.Ino)
	if err == nil {
		*a = fresh
	}
	return err
}

// Make creates an inode of any type, and allocates op.Ino for it. Its errors are those of
// fs.Create.
func (c *Client) Make(ctx context.Context, cred *fs.Cred, op *fs.Create) (fs.Attr, error) {
	ino, _, err := c.meta.Alloc(ctx)
	if err != nil {
		return fs.Attr{}, err
	}
	op.Ino = ino
	return c.proposeIn(ctx, cred, op.Parent, op)
}

// Unlink removes a name, which must be a directory if dir is set. It returns the inode's attributes
// after the removal. Its errors are those of fs.Unlink.
func (c *Client) Unlink(ctx context.Context, cred *fs.Cred, parent fs.Ino, name string, dir bool) (fs.Attr, error) {
	attr, err := c.proposeIn(ctx, cred, parent, &fs.Unlink{Parent: parent, Name: name, Dir: dir})
	if err == nil {
		c.invalidate(attr.Ino)
	}
	return attr, err
}

// proposeIn is proposeOne for an entry of dir. It waits until the change is durable if the entry is
// a snapshot, because people take one before a step that they may have to take back.
func (c *Client) proposeIn(ctx context.Context, cred *fs.Cred, dir fs.Ino, op fs.Op) (fs.Attr, error) {
	if dir != fs.PastIno {
		return c.proposeOne(ctx, cred, op)
	}
	res, err := c.propose(ctx, cred, fs.Committed, op)
	if err != nil {
		return fs.Attr{}, err
	}
	return res.Ops[0].Attr, nil
}

// proposeOne proposes a single operation and waits until it is accepted.
func (c *Client) proposeOne(ctx context.Context, cred *fs.Cred, op fs.Op) (fs.Attr, error) {
	res, err := c.propose(ctx, cred, fs.Accepted, op)
	if err != nil {
		return fs.Attr{}, err
	}
	return res.Ops[0].Attr, nil
}

// invalidate drops the cached state of an inode if it is open.
func (c *Client) invalidate(ino fs.Ino) {
	if f := c.peek(ino); f != nil {
		f.invalidate()
	}
}

// SetAttr changes attributes and returns the new ones. A change of size is ordered after earlier
// writes. Its errors are those of fs.SetAttr.
func (c *Client) SetAttr(ctx context.Context, cred *fs.Cred, op *fs.SetAttr) (fs.Attr, error) {
	return c.changeOwner(ctx, cred, op, func(op *fs.SetAttr) (fs.Attr, error) {
		f := c.peek(op.Ino)
		if f == nil {
			return c.setAttrInSteps(ctx, cred, op, c.proposeTx)
		}
		return c.setAttrOf(ctx, cred, f, nil, op)
	})
}

// SetAttr is like Client.SetAttr, but a handle that has failed does not change the size.
func (h *Handle) SetAttr(ctx context.Context, cred *fs.Cred, op *fs.SetAttr) (fs.Attr, error) {
	c := h.f.c
	return c.changeOwner(ctx, cred, op, func(op *fs.SetAttr) (fs.Attr, error) { return c.setAttrOf(ctx, cred, h.f, h, op) })
}

// setAttrOf changes an open file, through a handle unless via is nil.
func (c *Client) setAttrOf(ctx context.Context, cred *fs.Cred, f *file, via *Handle, op *fs.SetAttr) (fs.Attr, error) {
	if attr, ok := c.DeferSetAttr(cred, op); ok {
		return attr, nil
	}
	if err := f.flushDeferred(ctx); err != nil {
		return fs.Attr{}, err
	}
	if op.Set&fs.SetSize != 0 {
		return c.resize(ctx, cred, f, via, nil, op)
	}
	attr, err := c.proposeOne(ctx, cred, op)
	if err != nil {
		return attr, err
	}
	f.mu.Lock()
	if op.Set&(fs.SetMtime|fs.SetMtimeNow) != 0 {
		f.mu.keepTimes = true // the next commit must not overwrite this mtime
	}
	f.ownVersionLocked(attr.Version)
	f.invalidateLocked()
	f.mu.Unlock()
	return attr, c.Overlay(ctx, &attr)
}

// setAttrInSteps proposes op. A file with many extents is truncated from its end, in several Txs.
func (c *Client) setAttrInSteps(
	ctx context.Context, cred *fs.Cred, op *fs.SetAttr, propose func(context.Context, *fs.Tx, fs.Wait) (fs.Result, error),
) (fs.Attr, error) {
	if op.Set&fs.SetSize == 0 {
		return c.proposeOne(ctx, cred, op)
	}
	for more := fs.SetStep; ; more |= fs.SetResume {
		step := *op
		step.Set |= more
		res, err := propose(ctx, c.newTx(cred, &step), fs.Accepted)
		if err != nil {
			return fs.Attr{}, err
		}
		if res.Ops[0].ID == 0 {
			return res.Ops[0].Attr, nil
		}
	}
}

// resize truncates or extends a file that this client has open, if pre holds at its first step.
func (c *Client) resize(
	ctx context.Context, cred *fs.Cred, f *file, via *Handle, pre []fs.Pre, op *fs.SetAttr,
) (fs.Attr, error) {
	if op.Size > 0 {
		if err := f.commit(ctx, flushOptions{wait: fs.Accepted}); err != nil {
			return fs.Attr{}, err
		}
	}
	f.flush.Lock()
	defer f.flush.Unlock()
	if via != nil {
		if err := via.Err(); err != nil {
			return fs.Attr{}, err
		}
	}
	attr, err := c.setAttrInSteps(ctx, cred, op, func(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
		tx.Pre = pre
		pre = nil
		return f.propose(ctx, tx, wait)
	})
	if err != nil {
		f.invalidate() // some steps may have been done
		return attr, err
	}
	if op.Size == 0 {
		f.discardLocked(ctx)
	}
	f.mu.Lock()
	f.mu.arrival.touch()
	if op.Size == 0 {
		f.setUnfinishedLocked("")
	}
	f.mu.spans.cut(op.Size, fs.MaxSize) // truncate concurrent writes as well
	f.ownVersionLocked(attr.Version)
	f.invalidateLocked()
	f.mu.Unlock()
	return attr, c.Overlay(ctx, &attr)
}

// Dirty reports whether the file has uncommitted writes.
func (c *Client) Dirty(ino fs.Ino) bool {
	f := c.peek(ino)
	return f != nil && f.dirtySince(fs.MaxSize)
}

// SetXattr sets or removes an extended attribute. Its errors are those of fs.SetXattr.
func (c *Client) SetXattr(ctx context.Context, cred *fs.Cred, op *fs.SetXattr) error {
	if f := c.peek(op.Ino); f != nil {
		if err := f.flushDeferred(ctx); err != nil {
			return err
		}
	}
	_, err := c.proposeOne(ctx, cred, op)
	if err == nil {
		c.invalidate(op.Ino)
	}
	return err
}

package client

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A file that is renamed or linked while open for writing is announced when its writer finishes,
// not when it gets the name. The Tx requests this with a Commit that has Held set, directly before
// the operation.

// dentry is a name in a directory.
type dentry struct {
	dir  fs.Ino
	name string
}

// Link creates a hard link. Its errors are those of fs.Link, and KindCrossDevice for another's file
// that would get a name in fs.ScriptDir.
func (c *Client) Link(ctx context.Context, cred *fs.Cred, ino, dir fs.Ino, name string) (fs.Attr, error) {
	if err := c.admitLink(ctx, cred, ino, dentry{dir, name}); err != nil {
		return fs.Attr{}, err
	}
	attr, err := c.proposeNaming(ctx, cred, nil, &fs.Link{Ino: ino, Parent: dir, Name: name}, ino)
	if err == nil {
		c.invalidate(ino)
		err = c.Overlay(ctx, &attr)
	}
	return attr, err
}

// Rename moves a name. If it replaces an inode, it returns that inode's attributes after the
// removal; otherwise their Ino is 0. Its errors are those of fs.Rename, and KindCrossDevice as for
// Link.
func (c *Client) Rename(ctx context.Context, cred *fs.Cred, op *fs.Rename) (fs.Attr, error) {
	pre, err := c.admitRename(ctx, cred, op)
	if err != nil {
		return fs.Attr{}, err
	}
	moved, err := c.movedBy(ctx, op)
	if err != nil {
		return fs.Attr{}, err
	}
	attr, err := c.proposeNaming(ctx, cred, pre, op, moved...)
	if pre != nil && fs.KindOf(err) == fs.KindConflict { // another file has taken the name
		return attr, errEntrance(dentry{op.NewParent, op.NewName})
	}
	if err == nil {
		c.invalidate(attr.Ino)
	}
	return attr, err
}

// movedBy returns the inodes that a rename moves, in ascending order. It skips the lookups if no
// file is open for writing.
func (c *Client) movedBy(ctx context.Context, op *fs.Rename) (list []fs.Ino, err error) {
	if c.openWriters.Load() == 0 {
		return nil, nil
	}
	names := []dentry{{op.Parent, op.Name}}
	if op.Exchange {
		names = append(names, dentry{op.NewParent, op.NewName})
	}
	for _, n := range names {
		a, err := c.meta.Lookup(ctx, n.dir, n.name)
		if err == nil {
			list = append(list, a.Ino)
		} else if fs.Undecided(err) { // for other errors, the rename decides which to report
			return nil, err
		}
	}
	slices.Sort(list)
	return slices.Compact(list), nil
}

// proposeNaming proposes an operation that gives new names to inodes, which are in ascending order.
// It commits their buffered writes first, so that the new name never shows less than the program
// has written.
func (c *Client) proposeNaming(
	ctx context.Context, cred *fs.Cred, pre []fs.Pre, op fs.Op, inodes ...fs.Ino,
) (fs.Attr, error) {
	var held []*file
	var ops []fs.Op
	for _, ino := range inodes {
		f := c.peek(ino)
		if f == nil || !f.hasWriter() {
			continue
		}
		if err := c.Publish(ctx, ino); err != nil {
			return fs.Attr{}, err
		}
		f.flush.Lock() // orders the Tx with the last writer's commit, which ends the hold
		defer f.flush.Unlock()
		if err := f.markEarly(ctx); err != nil {
			return fs.Attr{}, err
		}
		if f.hasWriter() {
			held, ops = append(held, f), append(ops, &fs.Commit{Ino: ino, KeepTimes: true, Held: true})
		}
	}
	res, err := c.proposeIf(ctx, cred, pre, fs.Accepted, append(ops, op)...)
	if err == nil || fs.Undecided(err) {
		for _, f := range held {
			f.mu.Lock()
			f.mu.arrival.rename()
			f.mu.Unlock()
			f.followMark(ctx)
		}
	}
	if err != nil {
		return fs.Attr{}, err
	}
	return res.Ops[len(ops)].Attr, nil
}

// hasWriter reports whether the last writer's Release is still to come.
func (f *file) hasWriter() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.writers > 0
}

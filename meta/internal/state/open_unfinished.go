package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// This file keeps fs.UnfinishedXattr. A mount asks for the mark when it releases a file, and the
// end of a session sets it on the files that the session was writing. Neither causes an attrib
// event. The file arrives for the rules with fs.EventReady, so that the dispatcher lists it.

// markOf returns the value of a file's mark, which may be void.
func (t *txn) markOf(n *inode) (mark []byte, found bool, err error) {
	if n.Xattrs == 0 {
		return nil, false, nil
	}
	mark, found, err = t.v.Get(keyName(nil, tagXattr, n.Ino, fs.UnfinishedXattr))
	if err != nil {
		return nil, false, storage(err)
	}
	return mark, found, nil
}

// markUnfinished marks the present content of a file.
func (t *txn) markUnfinished(n *inode, reason string) error {
	_, exists, err := t.markOf(n)
	if err != nil {
		return err
	}

	t.storeXattr(n, fs.UnfinishedXattr, fs.MarkUnfinished(&n.Attr, reason).Value, exists)
	t.markChanged(n)
	return nil
}

// markChanged raises the version, for caches and running calls. Programs see no change.
func (t *txn) markChanged(n *inode) {
	ctime := n.Ctime
	t.bump(n)
	n.Ctime = ctime
	n.remarked = true
}

// endLog records a write that is no append. The file is no log until the next append, so a crash
// marks it, and calls wait for its writer.
func (t *txn) endLog(n *inode) {
	if n.Appended && t.revised() {
		n.Appended = false
	}
}

// markInterrupted marks a file whose writer's session ends, if it has changed since it was last
// complete. A log is never complete, and is left alone.
func (t *txn) markInterrupted(f openFile) error {
	n, err := t.inode(f.ino)
	if err == fs.KindNotFound {
		return nil
	}
	if err != nil {
		return err
	}

	// A shell closes one descriptor of the empty file before the program begins to write.
	closed := f.use == fs.UseClosing && n.Size > 0
	interrupted := !closed && n.Nlink > 0 && n.Closed != n.DataVersion && !n.Appended
	if !interrupted || t.isTooDeep(n) {
		return nil
	}

	mark, _, err := t.markOf(n)
	if err != nil {
		return err
	}
	if _, marked := fs.WhyUnfinished(&n.Attr, mark); marked || !t.revised() {
		return nil
	}
	return t.markUnfinished(n, fs.MountEnded)
}

// unmarkCompleted removes the mark of a file that a writer has completed without changing its
// content: a suspended mount has returned, or an empty file was written again.
func (t *txn) unmarkCompleted(n *inode) error {
	mark, found, err := t.markOf(n)
	if err != nil || !found {
		return err
	}

	reason, marked := fs.WhyUnfinished(&n.Attr, mark)
	completed := marked && (reason == fs.MountEnded || n.Size == 0)
	if !completed || !t.revised() {
		return nil
	}

	t.dropXattr(n, fs.UnfinishedXattr)
	t.markChanged(n)
	if reason == fs.MountEnded {
		n.renewContent()
	}
	return nil
}

// renewContent gives the content a new version, without owing another event for it. The dispatcher
// then drops the dead letter of the former version, instead of retrying it beside the new arrival.
func (n *inode) renewContent() {
	if n.Closed == n.DataVersion {
		n.Closed = n.Version
	}
	if n.Arrived == n.DataVersion {
		n.Arrived = n.Version
	}
	n.DataVersion = n.Version
}

// unmarkRenamed removes the mark of a file whose name is no longer temporary, as from f.part to f.
// Such a rename declares it complete. The rules of the functions say which names are temporary.
func (t *txn) unmarkRenamed(op *fs.Rename, n *inode) error {
	_, found, err := t.markOf(n)
	completes := func(w subscriber) bool { return w.isTemporary("/"+op.Name) && !w.isTemporary("/"+op.NewName) }
	if found && slices.ContainsFunc(t.m.triggers.list, completes) && t.revised() {
		t.dropXattr(n, fs.UnfinishedXattr)
	}
	return err
}

// markCopy marks dst if a client has made it a copy of an unfinished file, which is how an S3
// client moves a file. The arrival follows when the copy is closed or gets its name.
func (t *txn) markCopy(op *fs.Clone, src, dst *inode) error {
	isWholeCopy := op.SrcOff == op.DstOff && op.SrcOff+op.Len == src.Size && dst.Size == src.Size
	if !isWholeCopy || op.Src.IsPast() || len(t.tx.Chain) > 0 {
		return nil
	}
	mark, _, err := t.markOf(src)
	if _, isUnfinished := fs.WhyUnfinished(&src.Attr, mark); !isUnfinished || !t.revised() {
		return err
	}

	_, exists, err := t.markOf(dst)
	t.storeXattr(dst, fs.UnfinishedXattr, fs.MarkUnfinished(&dst.Attr, "it is a copy of an unfinished file").Value, exists)
	return err
}

// renewMark keeps the mark valid that an undo has restored, along with the content of old.
func (t *txn) renewMark(n, old *inode) error {
	mark, _, err := t.markOf(n)
	if reason, marked := fs.WhyUnfinished(&old.Attr, mark); marked && t.revised() {
		t.storeXattr(n, fs.UnfinishedXattr, fs.MarkUnfinished(&n.Attr, reason).Value, true)
	}
	return err
}

// settleMarks runs after the operations. It removes the marks that they have made void, and records
// the arrivals of the files whose marks they have changed.
func (t *txn) settleMarks() error {
	for _, n := range t.inodes.list {
		if n.data && !n.gone {
			if err := t.dropVoidMark(n); err != nil {
				return err
			}
		}
		if n.remarked {
			if err := t.events.arriveForReady(n); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *txn) dropVoidMark(n *inode) error {
	mark, found, err := t.markOf(n)
	if err != nil || !found {
		return err
	}

	if _, valid := fs.WhyUnfinished(&n.Attr, mark); !valid && t.revised() {
		t.dropXattr(n, fs.UnfinishedXattr)
	}
	return nil
}

// arriveForReady records an arrival that only rules with fs.EventReady get, unless the file arrives
// in this Tx anyway.
func (ev *txEvents) arriveForReady(n *inode) error {
	arrives := func(e event) bool { return e.n == n && e.typ == fs.EventArrive }
	if n.Nlink == 0 || !ev.wants(fs.EventReady) || slices.ContainsFunc(ev.list, arrives) {
		return nil
	}

	return ev.tree.eachPath(n, maxEventLinks, func(p string) error {
		return ev.addEvent(event{typ: fs.EventArrive, n: n, path: p, onlyReady: true})
	})
}

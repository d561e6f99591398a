package client

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/writelog"
)

// maxDeferral is the longest that attribute changes are deferred, and thus hidden from other
// mounts.
const maxDeferral = 10 * time.Millisecond

// deferredAttr holds attribute changes made between the creation and the close of a file, as tar
// and cp make them. They are committed in the same Tx as the data, or alone after maxDeferral.
type deferredAttr struct {
	op    fs.SetAttr // op.Set is 0 if nothing is deferred
	cred  fs.Cred    // the user who made the changes
	at    int64      // time of the latest change, ns
	timer *time.Timer
}

func (p *deferredAttr) pending() bool { return p.op.Set != 0 }

// The attributes that can be deferred. Mode and ownership qualify only while no user but the
// creator has access, so that the delay cannot expose the file.
const (
	deferrableTimes = fs.SetAtime | fs.SetMtime | fs.SetAtimeNow | fs.SetMtimeNow
	deferrablePerms = fs.SetMode | fs.SetUID | fs.SetGID
	ownerBits       = 0o700
)

// DeferSetAttr defers an attribute change on a new file until its data is committed, and returns
// the resulting attributes. It returns false, and does nothing, unless deferring is equivalent to
// changing them immediately.
func (c *Client) DeferSetAttr(cred *fs.Cred, op *fs.SetAttr) (fs.Attr, bool) {
	f := c.peek(op.Ino)
	if f == nil || !c.o.Postpones {
		return fs.Attr{}, false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	a, p := f.mu.attr, &f.mu.deferred
	if !f.mu.fresh || !f.mu.valid || a.HasXattr || a.Flags != 0 || op.Set == 0 ||
		op.Set&^(deferrableTimes|deferrablePerms) != 0 {
		return a, false
	}
	if op.Set&deferrablePerms != 0 &&
		(a.Mode&^(fs.ModeType|ownerBits) != 0 || op.Set&fs.SetMode != 0 && op.Mode&^0o777 != 0) {
		return a, false
	}
	if op.Set&(fs.SetUID|fs.SetGID) != 0 && c.confined() { // the leader may refuse it
		return a, false
	}
	if p.pending() && (p.cred.UID != cred.UID || p.cred.GID != cred.GID) {
		return a, false
	}
	p.cred, p.at = fs.Cred{UID: cred.UID, GID: cred.GID}, c.o.Clock()
	p.op.Ino = op.Ino
	p.add(op)
	f.scheduleDeferredLocked()
	f.mu.keepTimes = f.mu.keepTimes || op.Set&(fs.SetMtime|fs.SetMtimeNow) != 0
	f.mu.log.Update(func(s *writelog.State) { s.Deferred, s.KeepTimes = string(p.tx().Append(nil)), f.mu.keepTimes })
	f.overlayLocked(&a)
	return a, true
}

func (p *deferredAttr) tx() *fs.Tx { return &fs.Tx{Time: p.at, Cred: p.cred, Ops: []fs.Op{&p.op}} }

func (f *file) scheduleDeferredLocked() {
	if f.mu.deferred.timer != nil {
		return
	}
	f.mu.deferred.timer = time.AfterFunc(maxDeferral, func() {
		if err := f.flushDeferred(context.Background()); err != nil {
			f.c.o.Log.Info("could not commit the deferred attributes of a new file; retrying at close",
				"ino", f.ino, "err", err)
		}
	})
}

// restoreDeferredLocked defers the attributes of writelog.State.Deferred again.
func (f *file) restoreDeferredLocked(encoded string) {
	var tx fs.Tx
	tx.Decode(&fs.Decoder{B: []byte(encoded)})
	for _, op := range tx.Ops {
		if op, ok := op.(*fs.SetAttr); ok {
			f.mu.deferred = deferredAttr{op: *op, cred: tx.Cred, at: tx.Time}
			f.scheduleDeferredLocked()
		}
	}
}

// add merges a later change into the deferred ones.
func (p *deferredAttr) add(op *fs.SetAttr) {
	p.op.Set |= op.Set &^ (fs.SetAtimeNow | fs.SetMtimeNow)
	if op.Set&fs.SetMode != 0 {
		p.op.Mode = op.Mode
	}
	if op.Set&fs.SetUID != 0 {
		p.op.UID = op.UID
	}
	if op.Set&fs.SetGID != 0 {
		p.op.GID = op.GID
	}
	for _, t := range []struct {
		now, set fs.SetMask
		from     int64
		to       *int64
	}{{fs.SetAtimeNow, fs.SetAtime, op.Atime, &p.op.Atime}, {fs.SetMtimeNow, fs.SetMtime, op.Mtime, &p.op.Mtime}} {
		if op.Set&t.now != 0 {
			p.op.Set |= t.set
			*t.to = p.at
		} else if op.Set&t.set != 0 {
			*t.to = t.from
		}
	}
}

// applyTo overlays the deferred changes on committed attributes.
func (p *deferredAttr) applyTo(a *fs.Attr) {
	set := p.op.Set
	if set&fs.SetMode != 0 {
		a.Mode = a.Mode&fs.ModeType | p.op.Mode&0o777
	}
	if set&fs.SetUID != 0 {
		a.UID = p.op.UID
	}
	if set&fs.SetGID != 0 {
		a.GID = p.op.GID
	}
	if set&fs.SetAtime != 0 {
		a.Atime = p.op.Atime
	}
	if set&fs.SetMtime != 0 {
		a.Mtime = p.op.Mtime
	}
	a.Ctime = max(a.Ctime, p.at)
}

// flushDeferred proposes the deferred attributes in a Tx of their own.
func (f *file) flushDeferred(ctx context.Context) error {
	f.mu.Lock()
	pending := f.mu.deferred.pending()
	f.mu.Unlock()
	if !pending { // return without waiting for a commit in progress
		return nil
	}
	f.flush.Lock()
	defer f.flush.Unlock()
	f.mu.Lock()
	f.mu.fresh = false
	p := f.mu.deferred
	f.mu.Unlock()
	if !p.pending() {
		return nil
	}
	_, err := f.c.proposeTx(f.forCommit(ctx, nil), p.tx(), fs.Accepted)
	if err != nil { // they stay deferred, and close reports the error
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clearDeferredLocked()
	f.invalidateLocked()
	return nil
}

// clearDeferredLocked drops the deferred attributes after their Tx. The file stopped being fresh
// before that Tx was sent, so no later change can be lost.
func (f *file) clearDeferredLocked() {
	if p := &f.mu.deferred; p.pending() {
		p.timer.Stop()
		*p = deferredAttr{}
	}
}

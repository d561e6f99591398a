package client

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// maxDeferral is how long other mounts may have to wait for the attributes of a new file that is still open.
const maxDeferral = 10 * time.Millisecond

// deferredAttr is what a program changed of a file's attributes between making it and closing it, as tar and cp do. It goes with the commit of the bytes, in
// one Tx. If that does not come soon it goes alone.
type deferredAttr struct {
	op    fs.SetAttr // Set is 0: nothing
	cred  fs.Cred    // whose changes they are
	at    int64      // ns, of the newest
	timer *time.Timer
}

func (p *deferredAttr) pending() bool { return p.op.Set != 0 }

// The attributes that can be postponed. Those that say who may use the file only while nobody but its maker may, for whom that changes nothing.
const (
	deferrableTimes = fs.SetAtime | fs.SetMtime | fs.SetAtimeNow | fs.SetMtimeNow
	deferrablePerms = fs.SetMode | fs.SetUID | fs.SetGID
	ownerBits       = 0o700
)

// Postpone notes a change of a new file's attributes for the commit of its bytes, and returns those that it has now, if that comes to the same as changing them
// at once.
func (c *Client) Postpone(cred *fs.Cred, op *fs.SetAttr) (fs.Attr, bool) {
	f := c.peek(op.Ino)
	if f == nil || !c.o.Postpones {
		return fs.Attr{}, false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	a, p := f.mu.attr, &f.mu.deferred
	if !f.mu.fresh || !f.mu.valid || a.HasXattr || a.Flags != 0 || op.Set == 0 || op.Set&^(deferrableTimes|deferrablePerms) != 0 {
		return a, false
	}
	if op.Set&deferrablePerms != 0 && (a.Mode&^(fs.ModeType|ownerBits) != 0 || op.Set&fs.SetMode != 0 && op.Mode&^0o777 != 0) {
		return a, false
	}
	if p.pending() && (p.cred.UID != cred.UID || p.cred.GID != cred.GID) {
		return a, false
	}
	p.cred, p.at = fs.Cred{UID: cred.UID, GID: cred.GID}, c.o.Clock()
	p.op.Ino = op.Ino
	p.add(op)
	if p.timer == nil {
		p.timer = time.AfterFunc(maxDeferral, func() {
			if err := f.flushDeferred(context.Background()); err != nil {
				c.o.Log.Info("attributes of a new file wait for its close", "ino", f.ino, "err", err)
			}
		})
	}
	f.mu.keepTimes = f.mu.keepTimes || op.Set&(fs.SetMtime|fs.SetMtimeNow) != 0
	f.overlayLocked(&a)
	return a, true
}

// add puts a newer change over what there is.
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

// applyTo puts the changes over committed attributes.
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

// flushDeferred changes what was postponed.
func (f *file) flushDeferred(ctx context.Context) error {
	f.mu.Lock()
	pending := f.mu.deferred.pending()
	f.mu.Unlock()
	if !pending { // nor is a commit to be waited for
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
	_, err := f.c.meta.Propose(ctx, &fs.Tx{Time: p.at, Cred: p.cred, Ops: []fs.Op{&p.op}}, fs.Accepted)
	if err != nil { // they stay, and the close tells
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clearDeferredLocked()
	f.invalidateLocked()
	return nil
}

// clearDeferredLocked forgets what was postponed. The file is not fresh any more, so nothing came since it was sent.
func (f *file) clearDeferredLocked() {
	if p := &f.mu.deferred; p.pending() {
		p.timer.Stop()
		*p = deferredAttr{}
	}
}

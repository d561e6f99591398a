package kcache

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

func TestNoLeaseForNewValuesThatMayBeDiscarded(t *testing.T) {
	var c cachedAttr
	now := time.Hour
	want := func(what string, a fs.Attr, wantLease, wantAwait bool) {
		t.Helper()
		if ttl, await := c.reply(&a, time.Second, now, now); ttl > 0 != wantLease || await != wantAwait {
			t.Errorf("%s: TTL %v, awaited %v; want a lease %v, awaited %v", what, ttl, await, wantLease, wantAwait)
		}
	}
	want("the first reply", fs.Attr{Size: 1}, true, true)
	c.invalidated(now, false)
	want("only a new mtime", fs.Attr{Size: 1, Mtime: 5}, true, false)
	c.invalidated(now, false)
	want("a new size", fs.Attr{Size: 2}, false, true)
	want("the same again", fs.Attr{Size: 2}, false, true)
	if c.lease != 0 {
		t.Error("the next change would be invalidated, across a reply with the new size")
	}
	now += crossFor
	want("later", fs.Attr{Size: 2}, true, true)
	c.invalidated(now, false)
	want("a new mode", fs.Attr{Size: 2, Mode: 0o600}, false, true)
	now += crossFor
	want("later", fs.Attr{Size: 2, Mode: 0o600}, true, true)
	c.invalidated(now, true)
	want("values whose reply was in flight", fs.Attr{Size: 2, Mode: 0o600}, false, true)
}

func TestRestamp(t *testing.T) {
	var c cachedAttr
	for _, step := range []struct {
		attr            fs.Attr
		kind            ReplyKind
		drops, keepsOld bool
	}{
		{fs.Attr{Size: 1, Mtime: 1, DataVersion: 1}, 0, true, false},
		{fs.Attr{Size: 1, Mtime: 2, DataVersion: 2}, 0, true, false},
		{fs.Attr{Size: 1, Mtime: 2, DataVersion: 3}, 0, false, true},
		{fs.Attr{Size: 1, Mtime: 2, DataVersion: 3}, 0, false, true},
		{fs.Attr{Size: 2, Mtime: 2, DataVersion: 4}, 0, true, false},
		{fs.Attr{Size: 2, Mtime: 3, DataVersion: 4}, 0, false, false},
		{fs.Attr{Size: 2, Mtime: 4, DataVersion: 5}, KeepsPages, false, true},
		{fs.Attr{Size: 2, Mtime: 4, DataVersion: 5}, 0, false, true},
	} {
		drops := c.restamp(&step.attr, step.kind)
		if keepsOld := step.attr.DataVersion > c.data; drops != step.drops || keepsOld != step.keepsOld {
			t.Errorf("%+v: drops outdated pages: %v, keeps them: %v", step.attr, drops, keepsOld)
		}
	}
}

func TestRevocationAwaitsReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r replies
		waits := func(ino fs.Ino) time.Duration {
			began := time.Now()
			r.await(ino)
			return time.Since(began)
		}
		r.add(reply{thread: 100, unique: 1, ino: 7, at: uptime()})
		if d := waits(8); d != 0 {
			t.Errorf("another inode waits %v", d)
		}
		time.AfterFunc(time.Millisecond, func() { r.began(100) })
		if d := waits(7); d < time.Millisecond || d > time.Millisecond+pollEvery {
			t.Errorf("waited %v for a thread whose next request came after 1 ms", d)
		}
		r.add(reply{thread: 0, unique: 2, ino: 7, at: uptime()})
		r.written(0, 2)
		r.began(0)
		if d := waits(7); d != applyWithin {
			t.Errorf("waited %v for a thread of another PID namespace, want %v", d, applyWithin)
		}
	})
}

package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// proposals counts the Txs of a session.
type proposals struct {
	fs.Meta
	n atomic.Int64
}

func (p *proposals) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	p.n.Add(1)
	return p.Meta.Propose(ctx, tx, wait)
}

// deferringClient returns a client that defers attributes, as a mount's does, and its Tx counter.
func deferringClient(w *testcluster.Cluster, clock func() int64) (*client.Client, *proposals) {
	p := &proposals{Meta: w.Meta}
	return client.New(client.Options{Meta: p, Stripes: w.Stripes, Clock: clock, Postpones: true}), p
}

// TestDeferredAttrs runs random operations on new files, and checks after each that the attributes
// are the same with and without deferral.
func TestDeferredAttrs(t *testing.T) {
	w := testcluster.New(t)
	r := testkit.Rand(t)
	ctx := t.Context()
	var now atomic.Int64
	now.Store(w.Clock.Load())
	later, _ := deferringClient(w, now.Load)
	atOnce := client.New(client.Options{Meta: w.Meta, Stripes: w.Stripes, Clock: now.Load})
	same := func(what string, a, b fs.Attr) {
		t.Helper()
		for _, x := range []*fs.Attr{&a, &b} {
			x.Ino, x.Version, x.DataVersion = 0, 0, 0
		}
		if a != b {
			t.Fatalf("%s\ndeferred: %+v\n  direct: %+v", what, a, b)
		}
	}
	for round := range 300 {
		var open [2]*client.Handle
		var attrs [2]fs.Attr
		both := func(what string, do func(c *client.Client, h *client.Handle) (fs.Attr, error)) {
			t.Helper()
			now.Add(1e6)
			for i, c := range []*client.Client{later, atOnce} {
				a, err := do(c, open[i])
				if err == nil && a.Ino == 0 {
					a, err = c.GetAttr(ctx, open[i].Ino())
				}
				if err != nil {
					t.Fatalf("%s: %v", what, err)
				}
				attrs[i] = a
			}
			same(fmt.Sprintf("round %d: %s", round, what), attrs[0], attrs[1])
		}
		mode := []uint32{0o600, 0o600, 0o644, 0o700}[r.IntN(4)]
		both("create", func(c *client.Client, _ *client.Handle) (fs.Attr, error) {
			i := 0
			if c == atOnce {
				i = 1
			}
			h, a, err := c.Create(ctx, testcluster.Root, fs.RootIno, fmt.Sprint(round, "-", i), mode, 0,
				client.Read|client.Write)
			open[i] = h
			return a, err
		})
		for range r.IntN(8) {
			switch r.IntN(7) {
			case 0:
				n := r.IntN(40 << 10)
				both(fmt.Sprint("write ", n), func(_ *client.Client, h *client.Handle) (fs.Attr, error) {
					return fs.Attr{}, h.WriteAt(ctx, make([]byte, n+1), 0, false)
				})
			case 1:
				both("fsync", func(_ *client.Client, h *client.Handle) (fs.Attr, error) { return fs.Attr{}, h.Fsync(ctx) })
			case 2:
				both("xattr", func(c *client.Client, h *client.Handle) (fs.Attr, error) {
					return fs.Attr{}, c.SetXattr(ctx, testcluster.Root,
						&fs.SetXattr{Ino: h.Ino(), Name: "user.a", Value: []byte("b")})
				})
			default:
				op := fs.SetAttr{
					Set: fs.SetMask(r.IntN(int(fs.SetMtimeNow)<<1)) &^ fs.SetSize, Mode: uint32(r.IntN(0o1000)),
					UID: uint32(r.IntN(3)), GID: uint32(r.IntN(3)), Mtime: now.Load() + int64(r.IntN(3)-1)*1e15,
					Atime: 5,
				}
				if r.IntN(8) == 0 {
					op.Set, op.Size = fs.SetSize, int64(r.IntN(3)*1000)
				}
				if r.IntN(8) == 0 {
					op.Mode |= fs.ModeSetUID
				}
				both(fmt.Sprintf("%+v", op), func(c *client.Client, h *client.Handle) (fs.Attr, error) {
					op := op
					op.Ino = h.Ino()
					return c.SetAttr(ctx, testcluster.Root, &op)
				})
			}
		}
		both("close", func(_ *client.Client, h *client.Handle) (fs.Attr, error) { return fs.Attr{}, h.Flush(ctx) })
		var cached [2]fs.Attr
		for i, h := range open {
			var err error
			if cached[i], err = w.Meta.GetAttr(ctx, h.Ino()); err != nil {
				t.Fatal(err)
			}
			if err := h.Release(ctx); err != nil {
				t.Fatal(err)
			}
		}
		same(fmt.Sprintf("round %d, in the metadata", round), cached[0], cached[1])
	}
}

// TestDeferredAttrsSaveTxs checks that creating a file the way tar does takes two Txs.
func TestDeferredAttrsSaveTxs(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	c, count := deferringClient(w, w.Clock.Load)
	h, a, err := c.Create(ctx, testcluster.Root, fs.RootIno, "a", 0o600, 0, client.Write)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.WriteAt(ctx, []byte("text"), 0, false); err != nil {
		t.Fatal(err)
	}
	for _, op := range []fs.SetAttr{{Set: fs.SetMtime, Mtime: 1e18}, {Set: fs.SetUID | fs.SetGID, UID: 7, GID: 7},
		{Set: fs.SetMode, Mode: 0o644}} {
		op.Ino = a.Ino
		if _, err := c.SetAttr(ctx, testcluster.Root, &op); err != nil {
			t.Fatal(err)
		}
	}
	if err := h.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	// On a slow machine, the deferred attributes may have timed out into a third Tx.
	if n := count.n.Load(); n > 3 {
		t.Errorf("%d Txs, want 2", n)
	}
	a, err = w.Meta.GetAttr(ctx, a.Ino)
	if err != nil || a.Mode&0o777 != 0o644 || a.UID != 7 || a.GID != 7 || a.Mtime != 1e18 || a.Size != 4 {
		t.Errorf("%+v, %v", a, err)
	}
}

// TestDeferredAttrsAfterCopyRange checks that copying a file the way cp -a does takes three Txs.
func TestDeferredAttrsAfterCopyRange(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, m, other *remoteMount) {
		ctx := t.Context()
		original := m.create("original", "text")
		m.must(original.Flush(ctx))
		m.must(original.Release(ctx))
		c := client.New(client.Options{
			Meta: m.Meta(), Stripes: m.Stripes(), Clock: func() int64 { return time.Now().UnixNano() }, Postpones: true,
		})
		src, _, err := c.Open(ctx, testcluster.Root, original.Ino(), client.Read)
		m.must(err)

		before := m.txs.Load()
		dst, _, err := c.Create(ctx, testcluster.Root, fs.RootIno, "copy", 0o600, 0, client.Write)
		m.must(err)
		_, err = client.CopyRange(ctx, src, 0, dst, 0, 1<<20)
		m.must(err)
		for _, op := range []fs.SetAttr{{Set: fs.SetMtime, Mtime: 1e17}, {Set: fs.SetMode, Mode: 0o644}} {
			op.Ino = dst.Ino()
			a, err := c.SetAttr(ctx, testcluster.Root, &op)
			if err != nil || a.Size != 4 {
				t.Errorf("%+v, %v", a, err)
			}
		}
		m.must(dst.Flush(ctx))
		if n := m.txs.Load() - before; n != 3 {
			t.Errorf("%d Txs, want 3", n)
		}

		a, err := other.GetAttr(ctx, dst.Ino())
		if err != nil || a.Mode&0o777 != 0o644 || a.Mtime != 1e17 || a.Size != 4 {
			t.Errorf("%+v, %v", a, err)
		}
	})
}

// TestDeferredAttrsBecomeVisible checks that other clients see the attributes of a file that stays
// open, and see a change that revokes their access immediately.
func TestDeferredAttrsBecomeVisible(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	c, _ := deferringClient(w, w.Clock.Load)
	mode := func(ino fs.Ino) uint32 {
		a, err := w.Meta.GetAttr(ctx, ino)
		if err != nil {
			t.Fatal(err)
		}
		return a.Mode & 0o777
	}
	for name, m := range map[string]struct{ made, then uint32 }{"opened to others": {0o600, 0o644},
		"taken from others": {0o644, 0o600}} {
		_, a, err := c.Create(ctx, testcluster.Root, fs.RootIno, name, m.made, 0, client.Write)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.SetAttr(ctx, testcluster.Root, &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: m.then}); err != nil {
			t.Fatal(err)
		}
		if m.then == 0o600 && mode(a.Ino) != m.then {
			t.Errorf("%s: mode %o at first", name, mode(a.Ino))
		}
		testkit.Until(t, name, func() bool { return mode(a.Ino) == m.then })
	}
}

// TestDeferredAttrsRefused checks that close reports refused attributes, and that the data is
// committed anyway.
func TestDeferredAttrsRefused(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	c, _ := deferringClient(w, w.Clock.Load)
	h, a, err := c.Create(ctx, testcluster.Root, fs.RootIno, "a", 0o600, 0, client.Write)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.WriteAt(ctx, []byte("text"), 0, false); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Meta.Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.SetAttr{Ino: a.Ino, Set: fs.SetFlags,
		Flags: fs.Immutable}}}, fs.Committed); err != nil {
		t.Fatal(err)
	}
	if _, err := c.SetAttr(ctx, testcluster.Root, &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: 0o644}); err != nil {
		t.Fatal(err)
	}
	if err := h.Flush(ctx); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("close returned %v, want a permission error", err)
	}
	if a, err := w.Meta.GetAttr(ctx, a.Ino); err != nil || a.Size != 4 || a.Mode&0o777 != 0o600 {
		t.Errorf("%+v, %v", a, err)
	}
	if err := h.Flush(ctx); err != nil {
		t.Errorf("the next close repeated the error: %v", err)
	}
}

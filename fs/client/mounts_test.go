package client_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// remoteMount is the client of one of several mounts, in virtual time. Its files are inline.
type remoteMount struct {
	*client.Client
	t    *testing.T
	node *meta.Node
	txs  atomic.Int32
	gets atomic.Int32 // requests for attributes or extents
	stop func()
	dead atomic.Bool // its Txs do not arrive
}

type countingSession struct {
	fs.Meta
	m *remoteMount
}

func (s countingSession) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if s.m.dead.Load() {
		return fs.Result{}, fs.KindCanceled
	}
	s.m.txs.Add(1)
	return s.Meta.Propose(ctx, tx, wait)
}

func (s countingSession) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	s.m.gets.Add(1)
	return s.Meta.GetAttr(ctx, ino)
}

func (s countingSession) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	s.m.gets.Add(1)
	return s.Meta.Extents(ctx, ino, off, length)
}

func (m *remoteMount) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	s, err := m.node.OpenSession(ctx, name)
	return countingSession{s, m}, err
}

func withTwoMounts(t *testing.T, test func(t *testing.T, a, b *remoteMount)) {
	synctest.Test(t, func(t *testing.T) {
		node, err := meta.Memory(meta.Options{SessionTTL: 30 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() }) // nothing is kept
		test(t, newRemoteMount(t, node, "a"), newRemoteMount(t, node, "b"))
	})
}

func newRemoteMount(t *testing.T, node *meta.Node, name string) *remoteMount {
	m := &remoteMount{t: t, node: node}
	s, err := client.OpenReconnecting(t.Context(), m, fs.SessionMount.Name(name), slog.New(slog.DiscardHandler))
	m.must(err)
	closeAtEnd(t, s)

	always := func() bool { return true }
	m.Client = client.New(client.Options{
		Meta: s, Stripes: client.NewStripes(s, testcluster.Servers{}, 1), Distant: always, Shared: always,
		Clock: func() int64 { return time.Now().UnixNano() },
	})
	m.run()
	t.Cleanup(func() { m.stop() })
	return m
}

// closeAtEnd closes a session before its leader, as a node does. Work that outlasts its caller's
// context would otherwise retry its request for ever.
func closeAtEnd(t *testing.T, s fs.Meta) {
	t.Cleanup(func() {
		if err := s.Close(context.Background()); err != nil {
			t.Errorf("close the session: %v", err)
		}
	})
}

// run starts the client's background work, and lets that register with the leader.
func (m *remoteMount) run() {
	ctx, cancel := context.WithCancel(m.t.Context())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx) })
	m.stop = func() {
		cancel()
		running.Wait()
	}
	time.Sleep(time.Second)
}

// stall returns when the leader has suspended the mount.
func (m *remoteMount) stall() {
	m.stop()
	time.Sleep(time.Minute)
}

func (m *remoteMount) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *remoteMount) create(name, content string) *client.Handle {
	m.t.Helper()
	h, _, err := m.Create(m.t.Context(), testcluster.Root, fs.RootIno, name, 0o644, 0, client.Read|client.Write)
	m.must(err)
	m.must(h.WriteAt(m.t.Context(), []byte(content), 0, false))
	return h
}

func (m *remoteMount) open(ino fs.Ino, flags client.OpenFlags) *client.Handle {
	m.t.Helper()
	h, _, err := m.Open(m.t.Context(), testcluster.Root, ino, flags)
	m.must(err)
	return h
}

func (m *remoteMount) close(h *client.Handle) fs.Ino {
	m.t.Helper()
	m.must(errors.Join(h.Flush(m.t.Context()), h.Release(m.t.Context())))
	return h.Ino()
}

func (m *remoteMount) flock(h *client.Handle, typ fs.LockType) error {
	return m.Meta().Lock(m.t.Context(), fs.Lock{Ino: h.Ino(), Flock: true, Type: typ, End: fs.MaxSize})
}

func (m *remoteMount) reads(h *client.Handle, want string) {
	m.t.Helper()
	got := make([]byte, 100)
	n, err := h.ReadAt(m.t.Context(), got, 0)
	if err != nil || string(got[:n]) != want {
		m.t.Fatalf("the file has %q, want %q: %v", got[:n], want, err)
	}
}

// seenAsWritten checks what a function is told about a file.
func (m *remoteMount) seenAsWritten(when string, ino fs.Ino, want bool) {
	m.t.Helper()
	a, err := m.Meta().Speculate(fs.SpeculateOptions{}).GetAttr(m.t.Context(), ino)
	if err != nil || a.Writing != want {
		m.t.Fatalf("%s, the file is open for writing: %v, %v", when, a.Writing, err)
	}
}

// TestLoserOfLockChangesNothing lets each kind of request be the first to meet the loss.
func TestLoserOfLockChangesNothing(t *testing.T) {
	ctx := context.Background()
	requests := map[string]func(*remoteMount, *client.Handle) error{
		"fsync": func(_ *remoteMount, h *client.Handle) error { return h.Fsync(ctx) },
		"close": func(_ *remoteMount, h *client.Handle) error { return h.Flush(ctx) },
		"punch": func(_ *remoteMount, h *client.Handle) error { return h.Allocate(ctx, client.AllocPunch, 0, 3) },
		"truncate": func(_ *remoteMount, h *client.Handle) error {
			_, err := h.SetAttr(ctx, testcluster.Root, &fs.SetAttr{Ino: h.Ino(), Set: fs.SetSize})
			return err
		},
		"unlock": func(m *remoteMount, h *client.Handle) error { return errors.Join(m.flock(h, fs.Unlock), h.Err()) },
		"write after the reclaim": func(m *remoteMount, h *client.Handle) error {
			m.stop()
			m.run()
			return h.WriteAt(ctx, []byte("late"), 0, false)
		},
		"fsync in a new session": func(m *remoteMount, h *client.Handle) error {
			m.stop()
			m.must(m.closeSessionAtLeader())
			return h.Fsync(ctx)
		},
	}
	for name, first := range requests {
		t.Run(name, func(t *testing.T) {
			withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
				loser, bystander := a.create("file", "first"), a.create("other", "intact")
				a.must(errors.Join(a.flock(loser, fs.LockWrite), a.flock(bystander, fs.LockRead)))
				a.stall()
				winner := b.open(loser.Ino(), client.Read|client.Write)
				b.must(b.flock(winner, fs.LockWrite))
				b.must(errors.Join(winner.WriteAt(ctx, []byte("second"), 0, false), winner.Fsync(ctx)))
				b.must(b.flock(winner, fs.Unlock))

				if err := first(a, loser); !errors.Is(err, fs.KindLockLost) {
					t.Fatalf("the first request: %v", err)
				}
				again := a.open(loser.Ino(), client.Write)
				a.must(errors.Join(again.WriteAt(ctx, []byte("!"), 6, false), again.Fsync(ctx)))
				if name != "fsync in a new session" {
					a.reads(bystander, "intact")
				}
				for name, later := range requests {
					if err := later(a, loser); !errors.Is(err, fs.KindLockLost) {
						t.Errorf("%s after a new open: %v", name, err)
					}
				}
				b.reads(winner, "second!")
			})
		})
	}
}

// closeSessionAtLeader does what the leader does after a suspension of many hours.
func (m *remoteMount) closeSessionAtLeader() error {
	s, err := m.node.Attach(m.t.Context(), m.Meta().Session())
	if err != nil {
		return err
	}
	return s.Close(m.t.Context())
}

// TestFenceWithoutLockGoesUnnoticed has the leader revoke a lock whose grant never reached its
// mount.
func TestFenceWithoutLockGoesUnnoticed(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		h := a.create("file", "buffered")
		s, err := a.node.Attach(t.Context(), a.Meta().Session())
		a.must(err)
		a.must(s.Lock(t.Context(), fs.Lock{Ino: h.Ino(), Flock: true, Type: fs.LockWrite}))
		a.stall()
		b.must(b.flock(h, fs.LockWrite))
		a.close(h)
		b.reads(b.open(h.Ino(), client.Read), "buffered")
	})
}

func TestDeletedFilesOutlastSuspension(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		remove := func(name string) {
			_, err := b.Unlink(t.Context(), testcluster.Root, fs.RootIno, name, false)
			b.must(err)
			time.Sleep(10 * time.Second)
		}
		files := map[string]*client.Handle{"paused": a.open(a.close(a.create("paused", "paused")), client.Read)}
		a.KeepOpenFiles(t.Context())
		files["read"] = a.open(a.close(a.create("read", "read")), client.Read)
		files["written"] = a.create("written", "written")
		writer := a.create("both", "both")
		files["both"] = a.open(writer.Ino(), client.Read)
		remove("read")
		a.stall()
		remove("written")
		remove("paused")
		remove("both")
		a.run()
		a.close(writer)
		time.Sleep(10 * time.Second)
		for content, h := range files {
			a.reads(h, content)
			a.close(h)
		}
		time.Sleep(10 * time.Second)
		for name, h := range files {
			if _, err := b.GetAttr(t.Context(), h.Ino()); !errors.Is(err, fs.KindNotFound) {
				t.Errorf("%s, after its close: %v", name, err)
			}
		}
	})
}

// TestUnrecordedReaderOutlastsSuspension deletes a file at each stage of its reader's outage.
func TestUnrecordedReaderOutlastsSuspension(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		names := []string{"before the suspension", "during it", "at its end"}
		files := map[string]*client.Handle{}
		for _, name := range names {
			files[name] = a.open(b.close(b.create(name, name)), client.Read)
		}

		a.stop()
		for i, name := range names {
			time.Sleep(time.Duration(i) * time.Minute)
			_, err := b.Unlink(t.Context(), testcluster.Root, fs.RootIno, name, false)
			b.must(err)
		}
		a.run()
		time.Sleep(time.Minute)

		for name, h := range files {
			a.reads(h, name)
			a.close(h)
		}
		time.Sleep(10 * time.Second)
		if st, err := a.node.Status(); st.Orphans != 0 || err != nil {
			t.Errorf("%d files remain after their close: %v", st.Orphans, err)
		}
	})
}

func TestFunctionsSeeWritersOfOtherMounts(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		h := a.create("scan", "page 1")
		b.seenAsWritten("after the creation", h.Ino(), true)
		ino := a.close(h)
		b.seenAsWritten("after the close", ino, false)
		h = a.open(ino, client.Write|client.Truncate)
		b.seenAsWritten("after a truncation", ino, true)
		a.close(h)
		if txs := a.txs.Load(); txs != 6 {
			t.Errorf("%d Txs for twice an open, a close and a release", txs)
		}

		call := b.Meta().Speculate(fs.SpeculateOptions{})
		_, err := call.GetAttr(t.Context(), ino)
		b.must(err)
		h = a.open(ino, client.Write)
		if _, err := b.Meta().Propose(t.Context(), call.Tx(), fs.Committed); !errors.Is(err, fs.KindConflict) {
			t.Errorf("the commit of a call that had found the file closed: %v", err)
		}
		a.close(h)
		b.seenAsWritten("after a close without a write", ino, false)

		a.open(ino, client.Write)
		other := a.create("other", "").Ino()
		a.stall()
		b.seenAsWritten("during a suspension", ino, true)
		h = b.open(ino, client.Write|client.Truncate)
		b.must(h.WriteAt(t.Context(), []byte("all pages"), 0, false))
		b.close(h)
		b.seenAsWritten("after another mount has written it anew", ino, false)
		b.seenAsWritten("before a restart of the mount", other, true)
		mayReturn, err := b.node.HasSuspendedMount()
		b.must(err)
		newRemoteMount(t, a.node, "a")
		if still, err := b.node.HasSuspendedMount(); !mayReturn || still || err != nil {
			t.Errorf("the suspended mount counts before its restart: %v; after it: %v, %v", mayReturn, still, err)
		}
		b.seenAsWritten("after it", other, false)
	})
}

// TestStallAroundClose stalls a mount after a close whose release has not reached the leader.
func TestStallAroundClose(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		ctx := t.Context()
		flushed := func(name string) *client.Handle {
			h := a.create(name, "page 1")
			a.must(h.Flush(ctx))
			return h
		}
		redirected := flushed("0")
		time.Sleep(time.Second)
		closed, reopened, continued, finished := flushed("1"), flushed("2"), flushed("3"), flushed("4")
		a.open(reopened.Ino(), client.Write)
		a.must(reopened.Release(ctx))
		for _, h := range []*client.Handle{continued, finished} {
			a.must(errors.Join(h.WriteAt(ctx, []byte("page 2"), 0, true), h.Fsync(ctx)))
		}
		a.must(finished.Flush(ctx))
		a.dead.Store(true)
		a.stall()
		b.seenAsWritten("after a close that no release has followed", redirected.Ino(), true)
		b.seenAsWritten("after a close", closed.Ino(), false)
		b.seenAsWritten("after a close and an open", reopened.Ino(), true)
		b.seenAsWritten("after the close of a duplicate", continued.Ino(), true)
		b.seenAsWritten("after the close of both", finished.Ino(), false)
	})
}

func TestAppendsAreSeenOnlyInTheirPlace(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		ctx := t.Context()
		here := a.create("log", "")
		there := b.open(here.Ino(), client.Write)
		appendThere := func(s string) { b.must(errors.Join(there.WriteAt(ctx, []byte(s), 0, true), there.Fsync(ctx))) }
		a.must(here.WriteAt(ctx, []byte("a1 "), 0, true))
		a.reads(here, "a1 ")
		appendThere("b1 ")
		a.reads(here, "a1 b1 ")

		a.must(here.WriteAt(ctx, []byte("a2 "), 0, true))
		a.must(here.WriteAt(ctx, []byte("A"), 0, false))
		a.must(here.WriteAt(ctx, []byte("a3 "), 0, true))
		appendThere("b2 ")
		a.reads(here, "A1 b1 a2 b2 a3 ")
	})
}

// TestRecordInTwoWritesStaysWhole lets a program close the log, and another mount append to it,
// between the two parts of a record.
func TestRecordInTwoWritesStaysWhole(t *testing.T) {
	withTwoMounts(t, func(t *testing.T, a, b *remoteMount) {
		ctx := t.Context()
		log := a.create("log", "")
		bystander, there := a.open(log.Ino(), client.Write), b.open(log.Ino(), client.Write)
		a.must(log.AppendStart(ctx, []byte("first ")))
		closed := make(chan error)
		go func() { closed <- bystander.Flush(ctx) }()
		synctest.Wait()
		b.must(errors.Join(there.WriteAt(ctx, []byte("other "), 0, true), there.Fsync(ctx)))
		a.must(log.WriteAt(ctx, []byte("second "), 0, true))
		a.must(<-closed)
		a.reads(log, "other first second ")

		a.must(log.AppendStart(ctx, []byte("whole ")))
		a.must(bystander.Flush(ctx)) // no rest comes
		b.reads(b.open(log.Ino(), client.Read), "other first second whole ")

		a.must(log.AppendStart(ctx, []byte("ended")))
		log.EndRecord()
		began := time.Now()
		a.must(log.Fsync(ctx))
		if waited := time.Since(began); waited > 100*time.Millisecond {
			t.Errorf("the writer's own sync has waited for %v", waited)
		}
	})
}

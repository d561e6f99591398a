package client_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// keptProcess is one process after another, each with a kept session and one open file. Its memory
// is frozen where it dies.
type keptProcess struct {
	*testcluster.Cluster
	memory *kept.Memory
	files  *client.Client
	file   *client.Handle
	// dies is called before and after each Tx that commits data or truncates.
	dies func() bool
}

type mortalSession struct {
	fs.Meta
	p *keptProcess
}

func (s mortalSession) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if len(tx.Ops) == 0 || tx.Ops[0].Code() == new(fs.Alloc).Code() || s.p.dies == nil {
		return s.Meta.Propose(ctx, tx, wait)
	}
	if !s.p.dies() {
		if res, err := s.Meta.Propose(ctx, tx, wait); !s.p.dies() {
			return res, err
		}
	}
	s.p.memory.Freeze()
	return fs.Result{}, fs.KindCanceled
}

func (p *keptProcess) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	s, err := p.Node.OpenSession(ctx, name)
	return mortalSession{s, p}, err
}

func (p *keptProcess) Resume(ctx context.Context, id fs.SessionID, _ string, _ []byte) (fs.Meta, error) {
	s, err := p.Node.Resume(ctx, id)
	return mortalSession{s, p}, err
}

func (p *keptProcess) must(err error) {
	p.T.Helper()
	if err != nil {
		p.T.Fatal(err)
	}
}

func (p *keptProcess) use(s *client.KeptSession, err error) {
	p.T.Helper()
	p.must(err)
	stripes := client.NewStripes(p.Meta, p.Servers, 1)
	p.must(stripes.Refresh(p.T.Context()))
	p.files = client.New(client.Options{Meta: s, Kept: s, Stripes: stripes, Clock: func() int64 { return p.Clock.Add(1000) }})
}

func newKeptProcess(t *testing.T) *keptProcess {
	p := &keptProcess{Cluster: testcluster.New(t)}
	s, err := client.OpenReconnecting(t.Context(), p, "kept", slog.Default())
	p.must(err)
	p.memory, err = kept.New()
	p.must(err)
	p.use(client.NewKeptSession(t.Context(), s, p.memory))
	p.file, _, err = p.files.Create(t.Context(), testcluster.Root, fs.RootIno, "file", 0o644, 0, client.Read|client.Write)
	p.must(err)
	return p
}

// succeed starts the next process. The previous one must have no upload running.
func (p *keptProcess) succeed() {
	p.T.Helper()
	p.dies = nil
	p.memory.Freeze()
	fd, err := unix.Dup(p.memory.FD())
	p.must(err)
	p.memory, err = kept.Open(fd)
	p.must(err)
	p.use(client.ResumeSession(p.T.Context(), p, "kept", p.memory, slog.Default()))
	p.file, _, err = p.files.Reopen(p.T.Context(), p.file.Ino(), p.file.Flags(), false)
	p.must(err)
	p.files.Reopened()
}

func (p *keptProcess) holds(want []byte) {
	p.T.Helper()
	got := make([]byte, len(want)+1)
	n, err := p.file.ReadAt(p.T.Context(), got, 0)
	if err != nil || !bytes.Equal(got[:n], want) {
		p.T.Fatalf("the file has %d bytes, %.40q; want %d, %.40q: %v", n, got[:n], len(want), want, err)
	}
}

// TestKeptFileModel lets the process die around its Txs and before its replies. As in a mount, the
// successor repeats a request unless that is settled.
func TestKeptFileModel(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	p := newKeptProcess(t)
	var want []byte
	for id := uint64(1); id <= 400; id++ {
		data := bytes.Repeat([]byte{byte(id)}, 1+random.IntN(1<<random.IntN(16)))
		at := random.IntN(len(want) + 1)
		var request func(context.Context) error
		switch kind := random.IntN(10); {
		case kind < 2:
			request = func(ctx context.Context) error { return p.file.Fsync(ctx) }
		case kind == 2:
			want = want[:at*random.IntN(2)]
			request = func(ctx context.Context) error {
				op := &fs.SetAttr{Ino: p.file.Ino(), Set: fs.SetSize, Size: int64(len(want))}
				_, err := p.files.SetAttr(ctx, testcluster.Root, op)
				return err
			}
		case kind < 6:
			want = append(want, data[copy(want[at:], data):]...)
			request = func(ctx context.Context) error { return p.file.WriteAt(ctx, data, int64(at), false) }
		default:
			want = append(want, data...)
			request = func(ctx context.Context) error { return p.file.WriteAt(ctx, data, 0, true) }
		}
		p.memory.NewSlot(0).Begin(id, nil)
		p.dies = func() bool { return random.IntN(4) == 0 }
		err := request(p.files.ForRequest(t.Context(), id))
		if p.memory.Frozen() || err == nil && p.dies() {
			p.succeed()
			err = nil
			if _, settled := p.memory.Slots()[0].Outcome(); !settled {
				err = request(p.files.ForRequest(t.Context(), id))
			}
		}
		p.must(err)
		p.memory.Slots()[0].Free()
		p.holds(want)
	}
}

// TestKeptAppendsHaveMoved restores appends that another session's had displaced.
func TestKeptAppendsHaveMoved(t *testing.T) {
	p, ctx := newKeptProcess(t), t.Context()
	other, _, err := p.Client.Open(ctx, testcluster.Root, p.file.Ino(), client.Write)
	p.must(errors.Join(err, p.file.WriteAt(ctx, []byte("mine"), 0, true)))
	p.must(errors.Join(other.WriteAt(ctx, []byte("theirs, "), 0, true), other.Fsync(ctx)))
	p.files.Changed(fs.Change{})
	p.holds([]byte("theirs, mine"))
	p.must(p.file.WriteAt(ctx, []byte("M"), 8, false))
	p.succeed()
	p.holds([]byte("theirs, Mine"))
}

// TestKeptSessionOutrunsWindow makes more Txs than the service remembers, first accepted ones and
// then refused ones.
func TestKeptSessionOutrunsWindow(t *testing.T) {
	p, ctx := newKeptProcess(t), t.Context()
	chmod := func() {
		_, err := p.files.SetAttr(ctx, testcluster.Root, &fs.SetAttr{Ino: p.file.Ino(), Set: fs.SetMode})
		p.must(err)
	}
	for range 1500 {
		chmod()
	}
	p.succeed()
	for range 1020 {
		if _, err := p.files.Unlink(ctx, testcluster.Root, fs.RootIno, "later", false); fs.KindOf(err) != fs.KindNotFound {
			t.Fatal(err)
		}
	}
	for range 10 {
		chmod()
	}
	p.Create("later")
	p.succeed()
	_, err := p.files.Lookup(ctx, fs.RootIno, "later")
	p.must(err)
}

// TestFrozenSessionKeepsItsLocks unlocks in a process that is stopping. The writes under the lock
// are left to the successor, and so must the lock be.
func TestFrozenSessionKeepsItsLocks(t *testing.T) {
	p, ctx := newKeptProcess(t), t.Context()
	lock := fs.Lock{Ino: p.file.Ino(), Type: fs.LockWrite}
	p.must(p.files.Meta().Lock(ctx, lock))
	p.memory.Freeze()
	unlocked := p.files.Meta().Lock(ctx, fs.Lock{Ino: lock.Ino})
	if err := p.Meta.Lock(ctx, lock); unlocked == nil || fs.KindOf(err) != fs.KindWouldBlock {
		t.Errorf("the unlock returned %v, and another session's lock %v", unlocked, err)
	}
}

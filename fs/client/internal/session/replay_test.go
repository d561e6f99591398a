package session

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// deposable is a leader that loses its accepted but uncommitted Txs when it is deposed.
type deposable struct {
	*meta.Node
	mu      sync.Mutex
	deposed bool
	seq     fs.Seq
	queue   []*fs.Tx
}

type deposableSession struct {
	fs.Meta
	f *deposable
}

func (f *deposable) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	s, err := f.Node.OpenSession(ctx, name)
	return &deposableSession{s, f}, err
}
func (f *deposable) Others() bool { return true }
func (f *deposable) Here(s fs.Meta) bool {
	_, ok := s.(*deposableSession)
	return ok
}

// Move continues above all Seqs used so far, as wire.MetaClient.Adopt does.
func (f *deposable) Move(s fs.Meta, _ string) fs.Meta {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := s.(*deposableSession).Meta
	if _, err := m.Propose(context.Background(),
		&fs.Tx{Seq: f.seq + 256, Ops: []fs.Op{&fs.Alloc{Inos: 1, Stripes: 1}}}, fs.Accepted); err != nil {
		panic(err)
	}
	return m
}

func (s *deposableSession) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	if s.f.deposed {
		return fs.Result{}, fs.E("propose", fs.KindNotLeader, "", nil)
	}
	s.f.seq++
	tx.Session, tx.Seq = s.Session(), s.f.seq
	kept := new(fs.Tx)
	kept.Decode(&fs.Decoder{B: tx.Append(nil)})
	s.f.queue = append(s.f.queue, kept)
	return fs.Result{}, nil
}

func (s *deposableSession) Sync(ctx context.Context) error {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	if s.f.deposed {
		return fs.E("sync", fs.KindUnavailable, "", nil)
	}
	for _, tx := range s.f.queue {
		if _, err := s.Meta.Propose(ctx, tx, fs.Committed); err != nil {
			return err
		}
	}
	s.f.queue = nil
	return nil
}

// TestReplayAfterLeadershipLoss checks that Txs accepted by a deposed leader are committed after
// the next Sync, despite concurrent proposals and Syncs.
func TestReplayAfterLeadershipLoss(t *testing.T) {
	for round := range 20 {
		node, err := meta.Memory(meta.Options{})
		if err != nil {
			t.Fatal(err)
		}
		f := &deposable{Node: node, seq: 100} // the session's own allocations use the lower Seqs
		s, err := Open(t.Context(), f, "test", slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for w := range 4 {
			wg.Go(func() {
				for i := range 60 {
					ino, _, err := s.Alloc(t.Context())
					if err != nil {
						t.Error(err)
					}
					tx := &fs.Tx{
						Time: 1, Ops: []fs.Op{&fs.Create{Parent: fs.RootIno, Name: fmt.Sprint(w, ".", i), Ino: ino,
							Mode: fs.ModeRegular | 0o644}},
					}
					if _, err := s.Propose(t.Context(), tx, fs.Accepted); err != nil {
						t.Error(err)
					}
					if i%7 == w {
						if err := s.Sync(t.Context()); err != nil {
							t.Error(err)
						}
					}
				}
			})
		}
		time.AfterFunc(time.Duration(round)*100*time.Microsecond, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.deposed = true
		})
		wg.Wait()
		if err := s.Sync(t.Context()); err != nil {
			t.Error(err)
		}
		list, err := node.OpenSession(t.Context(), "reader")
		if err != nil {
			t.Fatal(err)
		}
		f.mu.Lock()
		deposed := f.deposed
		f.mu.Unlock()
		if names, err := list.Names(t.Context(), fs.RootIno, "", 1000); err != nil || deposed && len(names) != 240 {
			t.Errorf("round %d: %d of 240 files, %v", round, len(names), err)
		}
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	}
}

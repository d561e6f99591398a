package session

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// flakyService is a metadata service that can be unreachable and can expire its sessions.
type flakyService struct {
	fs.MetaService
	failures atomic.Int32 // the number of upcoming requests that fail
	epoch    atomic.Int32 // sessions of an earlier epoch are stale
	term     atomic.Uint64
	loss     atomic.Bool // makes the next Sync report a lost Tx
}

func (m *flakyService) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	if m.failures.Add(-1) >= 0 {
		return nil, fs.E("open session", fs.KindUnavailable, "", nil)
	}
	s, err := m.MetaService.OpenSession(ctx, name)
	return &flakySession{s, m, m.epoch.Load()}, err
}

type flakySession struct {
	fs.Meta
	m     *flakyService
	epoch int32
}

func (s *flakySession) injectedError() error {
	switch {
	case s.m.failures.Add(-1) >= 0:
		return fs.E("request", fs.KindUnavailable, "", nil)
	case s.epoch != s.m.epoch.Load():
		return fs.E("request", fs.KindStale, "", nil)
	}
	return nil
}

func (s *flakySession) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	if err := s.injectedError(); err != nil {
		return fs.Attr{}, err
	}
	return s.Meta.GetAttr(ctx, ino)
}

func (s *flakySession) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if err := s.injectedError(); err != nil {
		return fs.Result{}, err
	}
	return s.Meta.Propose(ctx, tx, wait)
}

func (s *flakySession) Status(ctx context.Context) (fs.MetaStatus, error) {
	return fs.MetaStatus{Term: s.m.term.Load()}, s.injectedError()
}

func (s *flakySession) Sync(ctx context.Context) error {
	if err := s.injectedError(); err != nil {
		return err
	}
	if s.m.loss.Swap(false) {
		return fs.E("mkdir", fs.KindExists, "e", nil)
	}
	return s.Meta.Sync(ctx)
}

// TestReconnect checks that requests wait during an outage, that an expired session is reopened,
// and that possibly lost changes are reported exactly once.
func TestReconnect(t *testing.T) {
	node, err := meta.Memory(meta.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	ctx := t.Context()
	service := &flakyService{MetaService: node}
	l, err := Open(ctx, service, "test", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	mkdir := func(name string, wait fs.Wait) {
		t.Helper()
		ino, _, err := l.Alloc(ctx)
		if err == nil {
			_, err = l.Propose(ctx, &fs.Tx{Time: 1,
				Ops: []fs.Op{&fs.Create{Ino: ino, Parent: fs.RootIno, Name: name, Mode: fs.ModeDir | 0o755}}}, wait)
		}
		if err != nil {
			t.Errorf("mkdir %s: %v", name, err)
		}
	}
	call := func() {
		t.Helper()
		if _, err := l.GetAttr(ctx, fs.RootIno); err != nil {
			t.Error(err)
		}
	}
	sync := func(want string) {
		t.Helper()
		if err := l.Sync(ctx); want == "" && err != nil ||
			want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("sync: %v, want %q", err, want)
		}
	}

	service.failures.Store(3)
	call()
	mkdir("a", fs.Accepted)
	service.failures.Store(2)
	sync("")

	service.epoch.Add(1) // no Tx is unconfirmed
	service.failures.Store(2)
	mkdir("b", fs.Committed)
	sync("")

	mkdir("c", fs.Accepted)
	service.epoch.Add(1) // the term is unchanged, so nothing is lost
	call()
	sync("")

	mkdir("d", fs.Accepted)
	service.epoch.Add(1)
	service.term.Add(1)
	call()
	sync("unconfirmed changes (1)")
	sync("")

	mkdir("covered", fs.Accepted)
	mkdir("behind", fs.Committed) // commits the previous Tx as well
	f, _, err := l.Alloc(ctx)
	if err == nil {
		_, err = l.Propose(ctx, &fs.Tx{Time: 1,
			Ops: []fs.Op{&fs.Create{Ino: f, Parent: fs.RootIno, Name: "f", Mode: fs.ModeRegular | 0o644}}}, fs.Committed)
	}
	if err == nil { // the leader would announce the file itself
		_, err = l.Propose(ctx, &fs.Tx{Time: 1, Ops: []fs.Op{&fs.Commit{Ino: f, Close: true, KeepTimes: true}}},
			fs.Accepted)
	}
	if err != nil {
		t.Error(err)
	}
	service.epoch.Add(1)
	service.term.Add(1)
	call()
	sync("")

	mkdir("e", fs.Accepted)
	service.loss.Store(true)
	if _, err := l.KeepAlive(ctx, nil); err != nil { // sees the loss before Sync does
		t.Error(err)
	}
	sync("already exists")
	sync("")

	service.failures.Store(1 << 30)
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	if _, err := l.GetAttr(short, fs.RootIno); fs.KindOf(err) != fs.KindTimeout {
		t.Errorf("a request past its deadline returned %v, want a timeout", err)
	}
	service.failures.Store(0)
	if err := l.Close(ctx); err != nil {
		t.Error(err)
	}
}

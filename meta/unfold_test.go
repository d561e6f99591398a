package meta

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	fsclient "github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// boxFiles is the number of files in /desk/box, which takes several steps.
const boxFiles = 2*unfoldEntries + 1

// fillDesk makes /desk/box and /in, and a disabled function f that watches both.
func (s *site) fillDesk() {
	for _, dir := range []string{"/desk", "/desk/box", "/in"} {
		s.mkdir(dir)
	}
	var ops []fs.Op
	for i := range boxFiles {
		ops = append(ops, s.create(fmt.Sprint("/desk/box/", i), fs.ModeRegular|0o644))
	}
	s.change(ops...)
	s.subscribe("f", fs.EventArrive|fs.EventFolder|fs.EventRestricted, "")
}

func (s *site) moveBox() { s.change(s.rename("/desk/box", "/in/box")) }

func (s *site) wantArrivals(want int) {
	s.t.Helper()
	if got := s.queued(); len(got) != want || slices.ContainsFunc(got, isFolderEvent) {
		s.t.Errorf("%d events are queued, want %d arrivals", len(got), want)
	}
}

// await commits a Tx, and lets the leader hold it.
func (s *site) await(ctx context.Context, chain []string, ops ...fs.Op) error {
	s.seq++
	tx := &fs.Tx{Seq: s.seq, Chain: chain, Ops: ops}
	return s.do(ctx, func(ctx context.Context, m fs.Meta) error {
		_, err := m.Propose(ctx, tx, fs.Committed)
		return err
	})
}

func TestWhatWaitsForMovedFolder(t *testing.T) {
	s := memorySite(t, testkit.Rand(t), Options{History: true, holdFolders: true})
	s.fillDesk()
	s.mkdir("/other")
	s.change(&fs.Link{Ino: s.stat("/desk/box/0").Ino, Parent: fs.RootIno, Name: "link"})
	s.moveBox()

	for _, c := range []struct {
		what  string
		op    fs.Op
		waits bool
	}{
		{"a write below it", writeOp(s.stat("/in/box/1").Ino, 1), true},
		{"a chmod through a hard link", s.chmod("/link", 0o600), true},
		{"a new folder in its former place", s.create("/desk/box", fs.ModeDir), true},
		{"a move of its parent", s.rename("/in", "/out"), true},
		{"a chmod of its parent", s.chmod("/in", 0o700), true},
		{"a touch of its parent", &fs.SetAttr{Ino: s.stat("/in").Ino, Set: fs.SetMtimeNow}, false},
		{"a file beside it", s.create("/in/boxes", fs.ModeRegular), false},
		{"an arrival for the same function", writeOp(s.ino, 1), false},
		{"a move of another folder", s.rename("/other", "/in/other"), false},
		{"the function's removal", &fs.DropTrigger{Name: "f"}, false},
	} {
		_, err := s.try(nil, c.op)
		if c.waits && !errors.Is(err, fs.KindWouldBlock) || !c.waits && err != nil {
			t.Errorf("%s: %v", c.what, err)
		}
	}
	s.change(s.unlink("/in/box/1", false)) // the removed function's folder ends at the next step
}

// The function is disabled, no dispatcher runs, and each Tx fills the leader's queue.
func TestLeaderExpandsForThoseWhoWait(t *testing.T) {
	t.Parallel()
	for what, change := range map[string]func(s *site) error{
		"a program": func(s *site) error { return s.await(t.Context(), nil, s.unlink("/in/box/99", false)) },
		"a call of the function": func(s *site) error {
			return s.await(t.Context(), []string{"f"}, s.unlink("/in/box/99", false))
		},
		"an undo": func(s *site) error {
			_, err := s.leader().Undo(t.Context(), UndoRequest{Trigger: "mover"}, false,
				func(UndoProgress, *UndoOutcome) error { return nil })
			s.stat("/desk/box")
			return err
		},
	} {
		t.Run(what, func(t *testing.T) {
			s := memorySite(t, testkit.Rand(t), Options{History: true, Queue: 1})
			s.fillDesk()
			s.subscribe("mover", fs.EventArrive, "/nowhere")
			call := s.change(&fs.Enqueue{Trigger: "mover", Event: fs.Event{Type: fs.EventArrive}}).Ops[0].ID
			s.call([]string{"mover"}, s.rename("/desk/box", "/in/box"), &fs.Ack{ID: fs.InvocationID(call)})

			if err := change(s); err != nil {
				t.Fatal(err)
			}
			if got := len(s.eventsByPath("f", "/in")); got != boxFiles {
				t.Errorf("%d files have arrived, want %d", got, boxFiles)
			}
		})
	}
}

func TestTimeoutLetsNothingOvertake(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := memorySite(t, testkit.Rand(t), Options{holdFolders: true, SessionTTL: time.Hour})
		s.fillDesk()
		s.moveBox()

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.await(ctx, nil, s.unlink("/in/box/0", false)); !errors.Is(err, fs.KindTimeout) {
			t.Errorf("a removal: %v, want a timeout", err)
		}
		s.expandAll()
		s.stat("/in/box/0")
		s.wantArrivals(boxFiles)
	})
}

func TestMovedFolderOnFullDisk(t *testing.T) {
	for _, remedy := range []string{"space", "drop"} {
		t.Run(remedy, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := memorySite(t, testkit.Rand(t), Options{})
				s.fillDesk()
				s.mkdir("/other")
				full := &s.leader().log.(*memLog).full
				full.Store(true)
				s.moveBox()

				remove := s.unlink("/in/box/0", false)
				if err := s.await(t.Context(), nil, remove); !errors.Is(err, fs.KindNoSpace) {
					t.Errorf("a removal below the folder: %v, want KindNoSpace", err)
				}
				s.change(s.unlink("/other", true))
				want := boxFiles
				if remedy == "drop" {
					s.change(&fs.Requeue{IDs: []fs.InvocationID{s.queued()[0].ID}, Drop: true})
					want = 0
				} else {
					full.Store(false)
				}

				time.Sleep(2 * time.Second)
				s.change(remove)
				s.wantArrivals(want)
			})
		})
	}
}

// A folder event is stored as release 0.5.0 stores it, so the next leader knows only the queue.
func TestRestartFindsFolderBehindBacklog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(o *Options) { o.holdFolders = true })
	s := &site{t: t, rng: testkit.Rand(t), leader: c.leader, do: c.client("test").do}
	s.reserve()
	s.fillDesk()
	const backlog = 5000 // enough for the leader to note how far the queue has no folders
	others := slices.Repeat([]fs.Op{&fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive}}}, backlog)
	s.change(others...)
	s.moveBox()
	s.change(others...)

	c.stop(0)
	c.adjust = nil
	c.start(0)
	if err := s.await(t.Context(), nil, s.unlink("/in/box/99", false)); err != nil {
		t.Fatal(err)
	}
	s.wantArrivals(boxFiles + 2*backlog)
}

// A session can have only so many Txs after the oldest one that has no result.
func TestSessionGoesOnBesideTxThatWaits(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "kept"} {
		t.Run(kind, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) { goOnBesideTxThatWaits(t, kind == "kept") })
		})
	}
}

func goOnBesideTxThatWaits(t *testing.T, keep bool) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	g := newGrid(t)
	x := g.add("n1", false)
	x.adjust = func(o *Options) { o.holdFolders = true }
	x.start()
	s := nodeSite(t, testkit.Rand(t), g.leader(1).node)
	s.fillDesk()
	s.moveBox()

	remote, _ := g.client()
	m, err := fsclient.OpenReconnecting(t.Context(), remote, "test", slog.New(slog.DiscardHandler))
	must(err)
	if keep {
		memory, err := kept.New()
		must(err)
		m, err = fsclient.NewKeptSession(t.Context(), m, memory)
		must(err)
	}

	removal, removed := &fs.Tx{Ops: []fs.Op{s.unlink("/in/box/0", false)}}, make(chan error, 1)
	go func() {
		_, err := m.Propose(t.Context(), removal, fs.Accepted)
		removed <- err
	}()
	time.Sleep(time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 1100 {
		_, err := m.Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.SetAttr{Ino: fs.RootIno, Set: fs.SetMtimeNow}}}, fs.Accepted)
		must(err)
	}

	// After a new connection it must keep its Seq, but reads go on.
	g.net.SetFault(func(wire.Write) wire.Fault { return wire.Fault{Cut: true} })
	time.Sleep(time.Second)
	g.net.SetFault(nil)
	_, err = m.GetAttr(ctx, fs.RootIno)
	must(err)
	if len(removed) > 0 {
		t.Fatalf("the removal has not waited: %v", <-removed)
	}

	s.expandAll()
	must(<-removed)
	must(m.Sync(ctx))
	s.wantArrivals(boxFiles)
}

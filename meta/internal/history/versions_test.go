package history

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

const mib = 1 << 20

// A site is the state machine with a Keeper, whose evictions the test asks for. Each read takes a
// millisecond of virtual time.
type site struct {
	Host // the methods that eviction does not call
	t    *testing.T
	v    *kv.Mem
	m    *state.Machine
	k    *Keeper

	last    uint64 // ID of an inode or a stripe
	process uint32
	labels  map[fs.TxNum]string
	reads   int
}

func runSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, v: kv.NewMem(), m: state.NewMachine(), last: 10, labels: map[fs.TxNum]string{}}
		s.k = NewKeeper(s, Config{Logger: slog.New(slog.DiscardHandler)})
		s.must(state.Format(s.v, 1))
		s.do(&fs.Alloc{Inos: 1 << 20, Stripes: 1 << 20})
		s.do(&fs.PutServer{Info: fs.ServerInfo{UUID: "disk"}},
			&fs.PutPG{PG: fs.PG{Scheme: fs.Scheme{K: 1}, Members: []fs.ServerID{1}, Writable: true, Weight: 1}})
		s.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v1"}, Source: []byte("x")})
		s.do(&fs.SetHistory{Mode: fs.HistoryOn})
		s.do(&fs.Upgrade{})
		test(s)
	})
}

func (s *site) Read(f func(kv.Reader) error) error {
	s.reads++
	time.Sleep(time.Millisecond)
	return f(s.v)
}

func (s *site) Commit(_ context.Context, tx *fs.Tx) (fs.Result, error) {
	tx.Time, tx.Cred.Process = time.Now().UnixNano(), s.process
	res, _, err := s.m.Apply(s.v, tx)
	return res, err
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// do commits a Tx as a new process.
func (s *site) do(ops ...fs.Op) fs.OpResult {
	s.t.Helper()
	s.process++
	res, err := s.Commit(s.t.Context(), &fs.Tx{Ops: ops})
	s.must(err)
	return res.Ops[0]
}

func (s *site) ino(name string) fs.Ino {
	a, err := state.Resolve(s.v, "/"+name)
	s.must(err)
	return a.Ino
}

// fill overwrites the start of a file. Up to 100 bytes are inline.
func (s *site) fill(ino fs.Ino, size uint32) fs.Op {
	if size <= 100 {
		return &fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: int64(size), Inline: make([]byte, size)}}}
	}
	s.last++
	id := fs.StripeID(s.last)
	return &fs.Commit{
		Ino: ino, Extents: []fs.Extent{{Len: int64(size), PG: 1, Stripe: id, StripeLen: size}},
		Stripes: []fs.Stripe{{ID: id, PG: 1, Len: size}},
	}
}

func (s *site) create(name string, size uint32) []fs.Op {
	s.last++
	ino := fs.Ino(s.last)
	return []fs.Op{&fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644}, s.fill(ino, size)}
}

func unlink(name string) fs.Op { return &fs.Unlink{Parent: fs.RootIno, Name: name} }

func (s *site) replace(name string, size uint32) []fs.Op {
	return append(s.create("new", size), &fs.Rename{Parent: fs.RootIno, Name: "new", NewParent: fs.RootIno, NewName: name})
}

// call makes operations those of a function.
func (s *site) call(ops ...fs.Op) []fs.Op {
	id := s.do(&fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive, Path: "/in"}}).ID
	return append(ops, &fs.Ack{ID: fs.InvocationID(id)})
}

// hold commits a Tx that makes a hold, names that hold, and reaps the orphans.
func (s *site) hold(label string, ops ...fs.Op) {
	s.t.Helper()
	s.holdOpen(label, ops...)
	s.reap()
}

func (s *site) holdOpen(label string, ops ...fs.Op) {
	s.t.Helper()
	s.do(ops...)
	c, err := state.GetCounters(s.v)
	s.must(err)
	_, err = state.GetHold(s.v, c.History.TxNum)
	s.must(err)
	s.labels[c.History.TxNum] = label
}

func (s *site) reap() {
	orphans, err := state.Orphans(s.v, 0, 100)
	s.must(err)
	for _, ino := range orphans {
		s.do(&fs.Reap{Ino: ino, Max: 100})
	}
}

func (s *site) delete(name string, size uint32) {
	s.do(s.create(name, size)...)
	s.hold(name, unlink(name))
}

// evictOne returns the label of the hold that goes next, or "" if none does.
func (s *site) evictOne(forMetadata bool) string {
	s.t.Helper()
	_, err := s.k.evict(s.t.Context(), forMetadata, 1, time.Now().Add(time.Hour))
	s.must(err)
	for num, label := range s.labels {
		if _, err := state.GetHold(s.v, num); fs.KindOf(err) == fs.KindNotFound {
			delete(s.labels, num)
			return label
		}
	}
	return ""
}

// evicts checks the order in which all holds go, with a second between them.
func (s *site) evicts(forMetadata bool, want string) {
	s.t.Helper()
	var got []string
	for label := s.evictOne(forMetadata); label != ""; label = s.evictOne(forMetadata) {
		got = append(got, label)
		time.Sleep(time.Second)
	}
	if !slices.Equal(got, strings.Fields(want)) {
		s.t.Errorf("evicted %s, want %s", got, want)
	}
}

// TestVersionsGoBeforeDeletedFiles rewrites an index in each way, after a person has deleted one
// file and replaced another. The newest former versions go by their age, like deleted files.
func TestVersionsGoBeforeDeletedFiles(t *testing.T) {
	ways := map[string]func(s *site, size uint32) []fs.Op{
		"a program renames": func(s *site, size uint32) []fs.Op { return s.replace("index", size) },
		"a call renames":    func(s *site, size uint32) []fs.Op { return s.call(s.replace("index", size)...) },
		"a call overwrites": func(s *site, size uint32) []fs.Op { return s.call(s.fill(s.ino("index"), size)) },
		"a call removes and creates": func(s *site, size uint32) []fs.Op {
			return s.call(append([]fs.Op{unlink("index")}, s.create("index", size)...)...)
		},
		"a call also removes its input": func(s *site, size uint32) []fs.Op {
			s.do(s.create("in", size/2)...)
			return s.call(append(s.replace("index", size), unlink("in"))...)
		},
	}
	for name, rewrite := range ways {
		for _, size := range []uint32{100, Crumbs / 2, mib} {
			t.Run(fmt.Sprint(name, " ", size), func(t *testing.T) {
				runSite(t, func(s *site) {
					s.delete("thesis", mib)
					s.do(s.create("letter", mib)...)
					s.hold("letter", s.replace("letter", mib)...)
					s.do(s.create("index", size)...)
					for _, label := range []string{"index1", "index2", "index3"} {
						s.hold(label, rewrite(s, size)...)
					}

					isInline := size == 100
					s.evicts(isInline, "index1 index2 thesis letter index3")
				})
			})
		}
	}
}

// TestWhatIsNoVersion has a call that mostly deletes, and one that keeps nothing on the data disks.
func TestWhatIsNoVersion(t *testing.T) {
	for forMetadata, want := range map[bool]string{false: "thesis consumed", true: "result thesis consumed"} {
		runSite(t, func(s *site) {
			s.delete("thesis", mib)
			s.do(append(s.create("in", mib), s.create("index", mib/2)...)...)
			s.hold("consumed", s.call(append(s.replace("index", mib), unlink("in"))...)...)
			s.hold("result", s.call(s.create("result", mib)...)...)
			s.evicts(forMetadata, want)
		})
	}
}

// TestSnapshotsGoBeforeDeletedFiles overwrites a database in place, which makes no undo record.
func TestSnapshotsGoBeforeDeletedFiles(t *testing.T) {
	runSite(t, func(s *site) {
		s.delete("thesis", mib)
		s.do(s.create("database", mib)...)
		for _, label := range []string{"named", "first", "counted", "second", "newest"} {
			switch label {
			case "named":
				s.hold(label, &fs.Snapshot{Name: label})
			case "counted":
				s.hold(label, &fs.SetQuota{Dir: fs.RootIno, MaxFiles: 9})
			default:
				s.hold(label, &fs.Snapshot{})
			}
			s.do(s.fill(s.ino("database"), mib))
		}
		s.evicts(false, "first second thesis counted newest")
	})
}

// TestVersionThatWasStillOpen has a version that frees nothing when the Keeper first examines it.
func TestVersionThatWasStillOpen(t *testing.T) {
	runSite(t, func(s *site) {
		s.delete("first", mib)
		s.delete("second", mib)
		s.do(s.create("index", mib)...)
		s.holdOpen("index", s.replace("index", mib)...)
		s.holdOpen("newest", s.replace("index", mib)...)
		if got := s.evictOne(false); got != "first" {
			t.Errorf("evicted %q", got)
		}

		s.reap()
		time.Sleep(time.Second)
		s.evicts(false, "index second newest")
	})
}

// TestEvictionDoesNotRereadHistory keeps rewriting a file beside a large trash.
func TestEvictionDoesNotRereadHistory(t *testing.T) {
	runSite(t, func(s *site) {
		const pages, versions = 8, 20
		for i := range pages * searchPage {
			s.delete(fmt.Sprint("deleted", i), mib)
		}
		s.do(s.create("index", mib)...)
		clear(s.labels)
		s.hold("index", s.replace("index", mib)...)

		for range versions {
			s.hold("index", s.replace("index", mib)...)
			if s.evictOne(false) != "index" {
				t.Fatal("the older version has stayed")
			}
		}
		if s.reads >= versions*pages {
			t.Errorf("%d evictions took %d reads", versions, s.reads)
		}
	})
}

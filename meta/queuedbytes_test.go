package meta

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// heldLog is a log whose writes wait between hold and release.
type heldLog struct {
	entryLog
	busy   chan struct{}
	last   weak.Pointer[byte] // the data of the last entry
	format byte               // of the last entry
}

func (l *heldLog) hold()    { l.busy <- struct{}{} }
func (l *heldLog) release() { <-l.busy }

func (l *heldLog) WriteDirect(_ uint64, data []byte) error {
	l.hold()
	defer l.release()
	l.last, l.format = weak.Make(&data[0]), data[0]
	return nil
}

// nodeWithHeldLog returns a node in memory that does no background work.
func nodeWithHeldLog(t *testing.T, o Options) (*Node, *heldLog) {
	n := newNode(o.withDefaults(), statestore.NewMem())
	log := &heldLog{entryLog: newMemLog(n), busy: make(chan struct{}, 1)}
	n.log = log
	t.Cleanup(func() { n.Close() })
	if err := errors.Join(n.format(), n.lead(1)); err != nil {
		t.Fatal(err)
	}
	return n, log
}

// TestQueueCountsChanges proposes short Txs with a megabyte of changes each while the disk hangs.
func TestQueueCountsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := nodeWithHeldLog(t, Options{Queue: 4 << 20})
		m := openSession(t, n, "test")
		table := inlineTable(t, m)
		log.hold()
		defer log.release()

		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		for i := range 8 {
			_, err := m.Propose(ctx, copies(t, m, table, fmt.Sprint("copy", i), 1), fs.Accepted)
			if fs.KindOf(err) == fs.KindTimeout && i >= 4 {
				return
			}
			if err != nil {
				t.Fatalf("copy %d: %v", i, err)
			}
		}
		t.Error("8 MB of changes are queued, and the limit is 4 MiB")
	})
}

func TestIdleSessionRetainsNoEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := nodeWithHeldLog(t, Options{})
		idle, other := openSession(t, n, "idle"), openSession(t, n, "other")
		mustCreate(t, idle, "first", fs.Committed)
		synctest.Wait()
		data := log.last

		mustCreate(t, other, "second", fs.Committed)
		synctest.Wait()
		runtime.GC()
		if data.Value() != nil {
			t.Error("an applied entry is still in memory")
		}
	})
}

// measuredStore records the size of its largest write.
type measuredStore struct {
	statestore.Store
	changes *kv.Overlay
	largest int
}

func (s *measuredStore) Begin() *kv.Overlay {
	s.changes = s.Store.Begin()
	return s.changes
}

func (s *measuredStore) Commit() error {
	s.largest = max(s.largest, s.changes.Size())
	return s.Store.Commit()
}

// TestApplyLimitsItsWrites matters for the replay of Txs, whose size says nothing of their changes.
func TestApplyLimitsItsWrites(t *testing.T) {
	store := &measuredStore{Store: statestore.NewMem()}
	n := newNode(Options{}.withDefaults(), store)
	var batch []raftlog.Entry
	for i := uint64(1); i <= 12; i++ {
		e := newEntry(1, i)
		e.txs = []accepted{{delta: kv.NewOverlay(nil)}}
		e.txs[0].delta.Set([]byte{'n', byte(i)}, make([]byte, 1<<20))
		e.encode()
		batch = append(batch, raftlog.Entry{Index: i, Term: 1, Data: e.data})
	}

	if err := n.apply(batch); err != nil {
		t.Fatal(err)
	}
	for _, e := range batch {
		if _, found, _ := store.Get([]byte{'n', byte(e.Index)}); !found {
			t.Errorf("entry %d is not applied", e.Index)
		}
	}
	if store.largest > 6<<20 {
		t.Errorf("one write has %d bytes", store.largest)
	}
}

// TestReadViewsShareTheirMemory lets each of two views record 60 MiB of names.
func TestReadViewsShareTheirMemory(t *testing.T) {
	var views readViews
	views.reset()
	name := strings.Repeat("x", 1<<20)
	for i := range 60 {
		if i < 2 {
			views.open[fs.Version(i)] = &readView{read: map[item]bool{}, backdated: map[item]bool{}}
		}
		views.record(&fs.Tx{Pre: []fs.Pre{{Ino: fs.Ino(i), Name: name}}}, nil)
	}

	if older := views.open[0]; !older.allows(&fs.Tx{}, nil) || len(older.read) != 60 {
		t.Errorf("the older view has %d items, or allows no Tx", len(older.read))
	}
	if younger := views.open[1]; younger.allows(&fs.Tx{}, nil) || len(younger.read) > 0 {
		t.Errorf("the younger view has %d items, or allows a Tx", len(younger.read))
	}
}

// TestSlowCommitSilencesNoDisk: the response to a report waits for the commit, and so does the next
// report.
func TestSlowCommitSilencesNoDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := nodeWithHeldLog(t, Options{})
		m := openSession(t, n, "test")
		tx := copies(t, m, inlineTable(t, m), "copy", 5)
		log.hold()
		n.placer.Report([]fs.ServerStatus{{ID: 1, Capacity: 1 << 30, Free: 1 << 30}})
		reported := n.placer.Status(1)

		time.AfterFunc(30*time.Second, log.release)
		mustPropose(t, m, tx.Ops...)
		if st := n.placer.Status(1); st != reported {
			t.Errorf("after the commit, the disk's status is %+v", st)
		}
		time.Sleep(30 * time.Second)
		if n.placer.Status(1) == reported {
			t.Error("a silence after the commit goes unnoticed")
		}
	})
}

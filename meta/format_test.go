package meta

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/history"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// oldFiles is the number of files of oldOps. Each has a stripe, and they take several steps.
const oldFiles = 1200

// oldOps returns the operations that fill a file system of an earlier format, one for each Tx.
// With history, the folder /d has a quota that format 4 counts as empty, because the newest name of
// its file lies outside.
func oldOps(mode fs.HistoryMode) []fs.Op {
	ops := []fs.Op{
		&fs.OpenSession{Name: "old"},
		&fs.Alloc{Inos: 2 * oldFiles, Stripes: 2 * oldFiles},
		&fs.PutServer{Info: fs.ServerInfo{UUID: "disk"}},
		&fs.PutPG{PG: fs.PG{Scheme: fs.Scheme{K: 1}, Members: []fs.ServerID{1}, Writable: true, Weight: 1}},
	}
	const dir, linked, first = fs.RootIno + 1, fs.RootIno + 2, fs.RootIno + 3
	ops = append(ops, &fs.Create{Parent: fs.RootIno, Name: "d", Ino: dir, Mode: fs.ModeDir})
	if mode != fs.HistoryNever {
		ops = append(ops, &fs.SetHistory{Mode: mode, MinAge: int64(time.Minute)}, &fs.SetQuota{Dir: dir, MaxFiles: 9})
	}
	ops = append(ops, &fs.Create{Parent: dir, Name: "f", Ino: linked, Mode: fs.ModeRegular},
		&fs.Link{Ino: linked, Parent: fs.RootIno, Name: "l"})
	for i := range oldFiles {
		ino, stripe := first+fs.Ino(i), fs.StripeID(i+1)
		ops = append(ops, &fs.Create{Parent: fs.RootIno, Name: fmt.Sprint(i), Ino: ino, Mode: fs.ModeRegular}, &fs.Commit{
			Ino: ino, Extents: []fs.Extent{{Len: 100, PG: 1, Stripe: stripe, StripeLen: 200}},
			Stripes: []fs.Stripe{{ID: stripe, PG: 1, Len: 200}},
		})
	}
	return ops
}

// storeOld makes the directory of a node that an earlier release has stopped. damage may be nil.
func storeOld(t *testing.T, o Options, ops []fs.Op, damage func(kv.View)) {
	t.Helper()
	dir, err := datadir.Open(o.Dir, o.Disk)
	if err != nil {
		t.Fatal(err)
	}
	n, err := openNode(o.withDefaults(), dir)
	if err != nil {
		t.Fatal(err)
	}
	v, m := n.store.Begin(), state.NewMachine()
	for _, op := range ops {
		if _, _, err := m.Apply(v, &fs.Tx{Time: 1, Ops: []fs.Op{op}}); err != nil {
			t.Fatal(err)
		}
	}
	if damage != nil {
		damage(v)
	}
	n.stop()
	err = errors.Join(n.store.Commit(), n.store.Close(), disk.WriteFile(dir.FS, "FORMAT", []byte("4\n")), dir.Close())
	if err != nil {
		t.Fatal(err)
	}
}

func oldDisk(t *testing.T, ops []fs.Op) *disk.Mem {
	t.Helper()
	d := disk.NewMem()
	storeOld(t, Options{Disk: d}, ops, nil)
	return d
}

// onDisk makes a node use a disk, and start no work that would change its files.
func onDisk(d disk.FS) func(*Options) {
	return func(o *Options) { o.Disk, o.FixedPlacement, o.History, o.Reserve = d, true, true, 1<<20 }
}

func formatOn(t *testing.T, d disk.FS) string {
	t.Helper()
	b, err := disk.ReadFile(d, "FORMAT", 100)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(b))
}

// checkRaised checks that a leader has all that oldOps has made, with the indexes.
func checkRaised(t *testing.T, n *Node, mode fs.HistoryMode) {
	t.Helper()
	c, err := readApplied(n, state.GetCounters)
	if err != nil || !c.Indexed() || c.Inodes != oldFiles+3 || c.History.Mode != mode {
		t.Fatalf("the counters are %+v: %v", c, err)
	}
	rows, err := n.Census()
	if sum := state.SumCensus(rows); err != nil || sum.Stripes != oldFiles || sum.Garbage != 100*oldFiles {
		t.Errorf("the census is %+v: %v", sum, err)
	}
	if mode != fs.HistoryNever {
		list, err := readApplied(n, state.Quotas)
		if err != nil || len(list) != 1 || list[0].Files != 1 || list[0].Counting != 0 {
			t.Errorf("the quotas are %+v: %v", list, err)
		}
	}
	checkState(t, n)
}

func TestRaiseKeepsTheSettingsOfHistory(t *testing.T) {
	t.Parallel()
	keep := Retention{Records: 90 * 24 * time.Hour, Snapshots: 2 * time.Hour}
	for _, mode := range []fs.HistoryMode{fs.HistoryNever, fs.HistoryOff, fs.HistoryOn} {
		ops := append(oldOps(mode), &fs.PutNote{
			Name: "retention of history", Value: fs.AppendInt(fs.AppendInt(nil, int64(keep.Records)), int64(keep.Snapshots)),
		})
		d := oldDisk(t, ops)
		n := openTest(t, "", onDisk(d))
		checkRaised(t, n, mode)
		if got, err := readApplied(n, history.GetRetention); err != nil || got != keep {
			t.Errorf("mode %d: the retention is %+v: %v", mode, got, err)
		}
		if st, err := n.HistoryState(); err != nil || mode != fs.HistoryNever && st.MinAge != time.Minute {
			t.Errorf("mode %d: %+v, %v", mode, st, err)
		}
		closeNode(t, n)
		if got := formatOn(t, d); got != "5" {
			t.Errorf("the directory has format %s", got)
		}
	}
}

// TestRaiseResumesAfterEveryCrash cuts the power before each sync of the log, with and without the
// sectors that were written since the last one.
func TestRaiseResumesAfterEveryCrash(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rng, d := testkit.Rand(t), oldDisk(t, oldOps(fs.HistoryOn))
	var mu sync.Mutex
	var crashed []*disk.Mem
	n := openTest(t, "", func(o *Options) {
		onDisk(d)(o)
		o.SnapshotBytes = 16 << 10 // so that some steps are in the store, and others only in the log
		o.beforeSync = func() {
			mu.Lock()
			defer mu.Unlock()
			for _, r := range []*rand.Rand{nil, rng} {
				crashed = append(crashed, d.Crashed(r))
			}
		}
	})
	closeNode(t, n)
	if len(crashed) < 2*5 {
		t.Fatalf("only %d crashes: the raise has too few steps", len(crashed))
	}
	for _, d := range crashed {
		n := openTest(t, "", onDisk(d))
		checkRaised(t, n, fs.HistoryOn)
		closeNode(t, n)
	}
}

func TestRaiseNeedsRoom(t *testing.T) {
	t.Parallel()
	d := oldDisk(t, oldOps(fs.HistoryOff))
	digest := func() (sum uint32) {
		dir, err := datadir.Open("", d)
		if err != nil {
			t.Fatal(err)
		}
		n, err := openNode(Options{Disk: d}.withDefaults(), dir)
		if err != nil {
			t.Fatal(err)
		}
		_, sum, err = n.Digest()
		n.stop()
		if err := errors.Join(err, n.store.Close(), dir.Close()); err != nil {
			t.Fatal(err)
		}
		return sum
	}
	before := digest()
	d.SetCapacity(256 << 20)
	space, err := d.Space()
	if err != nil {
		t.Fatal(err)
	}
	d.SetForeign(int64(space.Free) - 2<<20 - 300<<10) // the reserve would be enough to serve

	var o Options
	onDisk(d)(&o)
	_, err = Open(o)
	if fs.KindOf(err) != fs.KindNoSpace || !strings.Contains(err.Error(), "nothing was changed; free space") {
		t.Fatalf("opening on a full disk: %v", err)
	}
	if format := formatOn(t, d); format != "4" || digest() != before {
		t.Errorf("the directory has format %s, or the store has changed", format)
	}

	d.SetForeign(0)
	n := openTest(t, "", onDisk(d))
	defer closeNode(t, n)
	checkRaised(t, n, fs.HistoryOff)
}

// TestRaiseStopsWhenTheDiskFills lets another program fill the disk once the node has found room.
func TestRaiseStopsWhenTheDiskFills(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	d := oldDisk(t, oldOps(fs.HistoryOff))
	if err := disk.WriteFile(d, "FORMAT", []byte("5\n")); err != nil {
		t.Fatal(err)
	}
	d.SetCapacity(256 << 20)
	d.SetForeign(232 << 20)
	o := Options{Disk: d, FixedPlacement: true}
	n, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.WaitLeader(t.Context()); err == nil || !strings.Contains(err.Error(), "the raise resumes") {
		t.Errorf("leading on a full disk: %v", err)
	}
	closeNode(t, n)

	d.SetForeign(0)
	n = openTest(t, "", onDisk(d))
	defer closeNode(t, n)
	checkRaised(t, n, fs.HistoryOff)
}

// Only a node that serves can be checked and repaired.
func TestRaiseSkipsCorruptRecords(t *testing.T) {
	t.Parallel()
	d := disk.NewMem()
	storeOld(t, Options{Disk: d}, oldOps(fs.HistoryOff), func(v kv.View) {
		s, err := state.GetStripe(v, 7)
		if err != nil {
			t.Fatal(err)
		}
		var key []byte
		err = v.Scan(nil, []byte{0xff}, false, func(k, val []byte) bool {
			if bytes.Equal(val, s.Append(nil)) {
				key = bytes.Clone(k)
			}
			return key == nil
		})
		if err != nil || key == nil {
			t.Fatal("the stripe's record was not found: ", err)
		}
		v.Set(key, []byte{0xff})
	})
	n := openTest(t, "", onDisk(d))
	defer closeNode(t, n)
	if r, err := n.Check(t.Context(), false); err != nil || r.Found == 0 {
		t.Errorf("the check has found %+v: %v", r, err)
	}
}

// TestAnotherLeaderFinishesTheRaise cuts off the first leader after its first step.
func TestAnotherLeaderFinishesTheRaise(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3, nil)
	for i, p := range c.peers {
		c.stop(i)
		c.dirs[i] = filepath.Join(t.TempDir(), "meta")
		storeOld(t, Options{Dir: c.dirs[i], Name: p.Name}, oldOps(fs.HistoryOn), nil)
	}
	var cut atomic.Pointer[Node]
	c.adjust = func(o *Options) {
		i := int(o.Name[1] - '0')
		o.beforeSync = func() {
			n := c.node(i)
			if n != nil && n.raising.Load() && n.Position() > 0 && cut.CompareAndSwap(nil, n) {
				c.isolate(i, true)
			}
		}
	}
	for i := range c.peers {
		c.start(i)
	}
	lead := c.leader()
	if cut.Load() == nil {
		t.Fatal("no leader was cut off")
	}
	checkRaised(t, lead, fs.HistoryOn)
	for i := range c.peers {
		c.isolate(i, false)
	}
	c.converge()
}

// The first leader of this release may take over from one of 0.10.0 while files are being written.
func TestRaiseKeepsTheNotesOfOpenFiles(t *testing.T) {
	t.Parallel()
	const name = state.OpenFileNotes + "3"
	d := disk.NewMem()
	ops := append(oldOps(fs.HistoryNever), &fs.PutNote{Name: termNote, Value: encodeTerm(0)})
	storeOld(t, Options{Disk: d}, ops, func(v kv.View) { v.Set(state.NoteKey(name), []byte{1, 1, 0}) })
	n := openTest(t, "", onDisk(d))
	defer closeNode(t, n)
	note, err := readAccepted(n, func(r kv.Reader) ([]byte, error) { return state.Note(r, name) })
	if err != nil || note == nil {
		t.Errorf("the note is %q: %v", note, err)
	}
}

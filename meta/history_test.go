package meta

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/history"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// historyNode is a node in memory with history and one data disk, in virtual time.
type historyNode struct {
	*Node
	t       *testing.T
	m       fs.Meta
	servers *fakeServers
	stripes int    // written so far, of fileSize each
	process uint32 // that removes files
}

const fileSize = 1 << 20

func newHistoryNode(t *testing.T, every time.Duration) *historyNode {
	return newHistoryNodeWith(t, Options{SnapshotEvery: every})
}

func newHistoryNodeWith(t *testing.T, o Options) *historyNode {
	h := &historyNode{t: t, servers: &fakeServers{deleted: map[fs.ServerID][]fs.ShardAddr{}}}
	o.Servers, o.FixedPlacement, o.History = h.servers, true, true
	h.Node = memory(t, o)
	h.m = openSession(t, h.Node, "a")
	h.propose(&fs.PutServer{Info: fs.ServerInfo{UUID: "disk"}},
		&fs.PutPG{PG: fs.PG{Scheme: fs.Scheme{K: 1}, Members: []fs.ServerID{1}, Writable: true, Weight: 1}})
	return h
}

func (h *historyNode) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *historyNode) propose(ops ...fs.Op) {
	h.t.Helper()
	_, err := h.m.Propose(h.t.Context(), &fs.Tx{Ops: ops}, fs.Committed)
	h.must(err)
}

func (h *historyNode) write(name string) {
	h.t.Helper()
	ino, stripe, err := h.m.Alloc(h.t.Context())
	h.must(err)
	h.stripes++
	h.propose(&fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644}, &fs.Commit{
		Ino: ino, Extents: []fs.Extent{{Len: fileSize, PG: 1, Stripe: stripe, StripeLen: fileSize}},
		Stripes: []fs.Stripe{{ID: stripe, PG: 1, Len: fileSize}},
	})
}

func (h *historyNode) remove(name string) {
	h.t.Helper()
	tx := &fs.Tx{Cred: fs.Cred{Process: h.process}, Ops: []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: name}}}
	_, err := h.m.Propose(h.t.Context(), tx, fs.Committed)
	h.must(err)
	synctest.Wait()
	h.must(releaseAll(h.t.Context(), h.m))
}

func (h *historyNode) report() HistoryReport {
	h.t.Helper()
	synctest.Wait()
	r, err := h.History(h.t.Context(), 1)
	h.must(err)
	return r
}

// run lets time pass while the disk, which holds 100 files, reports its status. other files' worth
// of it is used by something else.
func (h *historyNode) run(d time.Duration, other int) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		synctest.Wait()
		free := uint64(100-other-h.stripes+h.servers.count(1)) * fileSize
		_, err := h.m.ReportStatus(h.t.Context(), []fs.ServerStatus{{ID: 1, Capacity: 100 * fileSize, Free: free}})
		h.must(err)
	}
}

// leadForAWeek notes the hours of a week, which would take too long even in virtual time.
func (h *historyNode) leadForAWeek() {
	c, err := readApplied(h.Node, state.GetCounters)
	h.must(err)
	h.propose(&fs.PutNote{Name: history.HoursNote, Value: bytes.Repeat(fs.AppendUint(nil, c.History.TxNum), 7*24+1)})
}

// TestAutomaticSnapshots checks that snapshots are taken only after changes, and thinned out later.
func TestAutomaticSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Minute)
		for i := range 30 {
			h.write(fmt.Sprint(i))
			time.Sleep(time.Minute + time.Second)
		}
		// The first is the first of its hour, and 24 intervals are kept in full.
		if n := len(h.report().Snapshots); n < 25 || n > 27 {
			t.Errorf("%d snapshots of 30 are kept", n)
		}
		h.propose(&fs.Snapshot{Name: "mine"})
		time.Sleep(30 * time.Minute)
		var names []string
		for _, s := range h.report().Snapshots {
			names = append(names, s.Name)
		}
		if len(names) != 3 || names[0] != "2000-01-01_00.01.00" || names[1][:16] != "2000-01-01_00.30" || names[2] != "mine" {
			t.Errorf("after half an hour without changes there are %q", names)
		}
	})
}

// TestUndoRecordsExpire checks that a deleted file's data is freed after a week, and counts as free
// until then.
func TestUndoRecordsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, 1000*time.Hour)
		h.write("f")
		h.run(DefaultMinAge, 0)
		_, err := h.m.Propose(t.Context(), &fs.Tx{
			Time: time.Now().Add(5*time.Minute - 7*24*time.Hour).UnixNano(), // nearly a week ago
			Ops:  []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: "f"}},
		}, fs.Committed)
		h.must(err)
		synctest.Wait()
		h.must(releaseAll(t.Context(), h.m))
		h.leadForAWeek()
		h.run(4*time.Minute, 0)
		df, err := h.m.StatFS(t.Context())
		if r := h.report(); r.Records != 1 || r.Reclaimable != fileSize || df.Free != df.Capacity || err != nil {
			t.Errorf("a minute before the record expires: %+v, %+v, %v", r, df, err)
		}
		h.run(3*time.Minute, 0)
		if r := h.report(); r.Records != 0 || r.MetadataBytes != 0 || h.servers.count(1) != 1 || !r.GaveWay.IsZero() {
			t.Errorf("after it has expired: %+v", r)
		}
	})
}

// TestWrongClockCostsNoHistory deletes files on a machine whose clock says 1970, and on one whose
// clock is eight days behind. Their records must stay for a week.
func TestWrongClockCostsNoHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wrong = 1100
		h := newHistoryNode(t, 1000*time.Hour)
		for i := range wrong + 1 {
			ino, _, err := h.m.Alloc(t.Context())
			h.must(err)
			name, at := fmt.Sprint(i), time.Unix(1, 0)
			if i == wrong {
				at = time.Now().Add(-8 * 24 * time.Hour)
			}
			h.propose(&fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644})
			_, err = h.m.Propose(t.Context(),
				&fs.Tx{Time: at.UnixNano(), Ops: []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: name}}}, fs.Committed)
			h.must(err)
		}
		h.run(4*time.Minute, 0)
		if _, err := h.m.Lookup(t.Context(), fs.TrashIno, "0"); err != nil || h.report().Records != wrong+1 {
			t.Errorf("%+v; in the trash: %v", h.report(), err)
		}
		h.leadForAWeek()
		h.run(2*time.Minute, 0)
		if r := h.report(); r.Records != 0 {
			t.Errorf("after a week: %+v", r)
		}
	})
}

// TestHistoryGivesWay fills the disk. History must lose its oldest part and no more, then pause,
// and resume when there is space. A named snapshot stays.
func TestHistoryGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Hour)
		h.write("precious")
		h.propose(&fs.Snapshot{Name: "mine"})
		h.remove("precious")
		for i := range 50 {
			h.write(fmt.Sprint(i))
		}
		h.run(DefaultMinAge, 0)
		for i := range 50 {
			h.process++
			h.remove(fmt.Sprint(i))
		}
		inTrash := func(name string) bool {
			_, err := h.m.Lookup(t.Context(), fs.TrashIno, name)
			return err == nil
		}
		h.run(time.Minute, 34) // 15 are free
		if r := h.report(); r.Records != 50 || !r.GaveWay.IsZero() {
			t.Fatalf("with just enough space: %+v", r)
		}
		h.run(time.Minute, 40)
		if r := h.report(); r.Records < 30 || r.Records > 44 || r.GaveWay.IsZero() || r.Mode != fs.HistoryOn ||
			inTrash("0") || !inTrash("49") {
			t.Fatalf("with 6 files too many: %+v", r)
		}
		for other := 45; other <= 95; other += 5 {
			h.run(10*time.Second, other)
		}
		h.run(time.Minute, 95)
		m, err := h.m.ClusterMap(t.Context())
		if r := h.report(); r.Records != 0 || r.Mode != fs.HistoryPaused || r.DataBytes != fileSize || len(r.Snapshots) != 1 ||
			m.Reclaiming || err != nil {
			t.Fatalf("on a full disk: %+v, reclaiming: %v, %v", r, m.Reclaiming, err)
		}
		h.run(time.Minute, 0)
		if r := h.report(); r.Mode != fs.HistoryOn {
			t.Fatalf("with space again: %+v", r)
		}
	})
}

// TestEvictionTakesWholeGroups needs a few files' worth of space. That must cost all that one
// process has deleted, and neither what others deleted meanwhile nor what frees nothing. An undo
// must name what is lost, also of the time in which history was paused.
func TestEvictionTakesWholeGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Hour)
		ino, stripe, err := h.m.Alloc(t.Context())
		h.must(err)
		h.propose(&fs.Create{Parent: fs.RootIno, Name: "tiny", Ino: ino, Mode: fs.ModeRegular}, &fs.Commit{
			Ino: ino, Extents: []fs.Extent{{Len: 7, PG: 1, Stripe: stripe, StripeLen: 7}},
			Stripes: []fs.Stripe{{ID: stripe, PG: 1, Len: 7}},
		})
		for i := range 50 {
			h.write(fmt.Sprint(i))
		}
		h.process = 1
		h.remove("tiny")
		for i := range 50 {
			h.process = uint32(2 + i%2)
			h.remove(fmt.Sprint(i))
		}
		h.run(time.Minute, 40)
		missing := func(since time.Time) (paths []string) {
			_, err := h.Undo(t.Context(), UndoRequest{Path: "/", Since: since.UnixNano()}, true,
				func(_ UndoProgress, o *UndoOutcome) error {
					for _, c := range o.Conflicts {
						paths = append(paths, c.Path)
					}
					return nil
				})
			h.must(err)
			return paths
		}
		lost := missing(time.Now().Add(-time.Hour))
		for i := range 50 {
			_, err := h.m.Lookup(t.Context(), fs.TrashIno, fmt.Sprint(i))
			evicted, named := err != nil, slices.Contains(lost, fmt.Sprint("/", i))
			if evicted != (i%2 == 0) || named != evicted {
				t.Errorf("file %d: evicted: %v, named by undo: %v", i, evicted, named)
			}
		}

		began := time.Now()
		h.run(time.Minute, 70)
		h.run(time.Minute, 95)
		m, err := h.m.ClusterMap(t.Context())
		h.must(err)
		_, err = h.m.Lookup(t.Context(), fs.TrashIno, "tiny")
		if r := h.report(); err != nil || r.Records != 1 || r.Mode != fs.HistoryPaused || m.Reclaiming {
			t.Errorf("on a full disk: %+v, reclaiming: %v, the tiny file: %v", r, m.Reclaiming, err)
		}
		h.run(time.Minute, 0)
		if during, after := missing(began), missing(time.Now()); len(during) != 1 || len(after) != 0 {
			t.Errorf("missing since history was paused: %q, and since it is on again: %q", during, after)
		}
	})
}

// TestForgetFollowsRenames saves a file as vim does, which deletes the old one under another name.
func TestForgetFollowsRenames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Hour)
		h.write("config")
		h.write("other")
		h.run(DefaultMinAge, 0)
		h.propose(&fs.Rename{Parent: fs.RootIno, Name: "config", NewParent: fs.RootIno, NewName: "config~"})
		h.remove("config~")
		h.remove("other")
		files, paths, err := h.Forgettable(t.Context(), "/config", 9)
		if err != nil || files != 1 || !strings.HasPrefix(paths[0], "/.past/deleted/config~~") {
			t.Fatal(files, paths, err)
		}
		_, err = h.Forget(t.Context(), "/config")
		h.must(err)
		if list, err := h.m.ReadDir(t.Context(), fs.TrashIno, "", 9); err != nil || len(list) != 1 || list[0].Name != "other" {
			t.Errorf("the trash has %+v, %v", list, err)
		}
	})
}

// TestForgetFolderAttributes puts a secret into an attribute of a folder that stays, and of one
// that is deleted but still open. Snapshots must keep the folders and their ACLs.
func TestForgetFolderAttributes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Hour)
		closed := acl.FromMode(0o750).With(acl.Entry{Tag: acl.NamedUser, ID: 7})
		var dirs []fs.Ino
		for _, name := range []string{"stays", "goes", "plain"} {
			ino, _, err := h.m.Alloc(t.Context())
			h.must(err)
			dirs = append(dirs, ino)
			h.propose(&fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeDir | 0o755},
				&fs.SetXattr{Ino: ino, Name: acl.Access, Value: closed.Bytes()})
		}
		h.propose(&fs.SetXattr{Ino: dirs[0], Name: "user.key", Value: []byte("SECRET")},
			&fs.SetXattr{Ino: dirs[1], Name: "user.key", Value: []byte("SECRET")})
		h.propose(&fs.Snapshot{Name: "before"})
		h.propose(&fs.SetXattr{Ino: dirs[0], Name: "user.key", Flags: fs.XattrRemove},
			&fs.SetXattr{Ino: dirs[0], Name: acl.Access, Flags: fs.XattrRemove})
		h.propose(&fs.Unlink{Parent: fs.RootIno, Name: "goes", Dir: true})

		if folders, err := h.Forget(t.Context(), "/"); err != nil || folders != 2 {
			t.Errorf("forgot %d, %v", folders, err)
		}
		h.must(h.scanState(t.Context(), func(r kv.Reader) error {
			for _, name := range []string{"stays", "goes"} {
				a, err := state.ResolveFrom(r, fs.PastIno, "before/"+name)
				h.must(err)
				if names, err := state.ListXattr(r, a.Ino); err != nil || !slices.Equal(names, []string{acl.Access}) {
					t.Errorf("the snapshot has %q of %s, %v", names, name, err)
				}
			}
			return r.Scan(nil, nil, false, func(k, v []byte) bool {
				if bytes.Contains(v, []byte("SECRET")) {
					t.Errorf("the record %q has the secret", k)
				}
				return true
			})
		}))
	})
}

// TestFullMetadataDiskNamesTheSnapshot checks that a deletion that would free nothing is refused,
// and possible once the snapshot is gone.
func TestFullMetadataDiskNamesTheSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Hour)
		h.write("f")
		h.propose(&fs.Snapshot{Name: "mine"})
		h.log.(*memLog).full.Store(true)
		_, err := h.m.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: "f"}}}, fs.Committed)
		if !errors.Is(err, fs.KindNoSpace) || !strings.Contains(err.Error(), `"mine"`) {
			t.Errorf("deleting a file: %v", err)
		}
		h.propose(&fs.Unlink{Parent: fs.PastIno, Name: "mine", Dir: true})
		h.remove("f")
	})
}

// TestSpeculationLeavesThePast checks that a function's own changes do not show in a snapshot.
func TestSpeculationLeavesThePast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Hour)
		h.write("f")
		h.propose(&fs.Snapshot{Name: "s"})
		s := h.m.Speculate(fs.SpeculateOptions{Time: 1})
		f, err := s.Lookup(t.Context(), fs.RootIno, "f")
		h.must(err)
		_, err = s.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.SetAttr{Ino: f.Ino, Set: fs.SetSize}}}, fs.Accepted)
		h.must(err)
		root, err := s.Lookup(t.Context(), fs.PastIno, "s")
		h.must(err)
		old, err := s.Lookup(t.Context(), root.Ino, "f")
		h.must(err)
		_, err = s.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.Clone{Src: old.Ino, Dst: f.Ino, Len: fileSize}}}, fs.Accepted)
		h.must(err)
		_, err = h.m.Propose(t.Context(), s.Tx(), fs.Committed)
		h.must(err)
		if now, err := h.m.GetAttr(t.Context(), f.Ino); err != nil || old.Size != fileSize || now.Used != fileSize {
			t.Errorf("the file had %d bytes, and has %d now: %v", old.Size, now.Used, err)
		}
	})
}

// An undo may follow the command at once, so the gap cannot wait for the keeper's next pass.
func TestGapFollowsTheModeAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Hour)
		h.propose(&fs.PutNote{Name: history.FrozenNote, Value: []byte("so that no pass helps")})
		for _, mode := range []fs.HistoryMode{fs.HistoryOff, fs.HistoryOn} {
			h.must(h.SetHistory(t.Context(), mode, 0))
			gaps, err := readApplied(h.Node, state.Gaps)
			h.must(err)
			if len(gaps) != 1 || (gaps[0].Until == state.StillOpen) != (mode == fs.HistoryOff) {
				t.Errorf("in mode %d the gaps are %+v", mode, gaps)
			}
		}
	})
}

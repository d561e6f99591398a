package state

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

var historyRuns = flag.Int("history.runs", 2, "how many random file systems each model test of history makes")

// minAge is the age from which a removed file is kept, in these tests.
const minAge = 10e9

// randomFS does random things to a file system, and keeps a full copy of the tree for each hold.
type randomFS struct {
	*world
	rnd    *rand.Rand
	shards map[fs.StripeID][]byte // as on the disks, but deleted as soon as a stripe is dead
	copies map[fs.TxNum]tree
	purged map[fs.Ino]fs.TxNum
	tally  map[string]int

	upgrades    bool // its upkeep includes the upgrade to format 5, and then Move
	folderTimes bool // an undo must bring back the mtimes of directories, as it does in format 5
	evacuations int  // passes of the current evacuation that left something behind
}

// tree describes each inode that can be reached from the root.
type tree map[fs.Ino]described

type described struct {
	state   string // attributes and provenance
	ctime   int64
	xattrs  []string
	content string // data or target
	entries map[string]fs.Ino
}

// eachRandomFS runs f on new file systems whose first records were written before history.
func eachRandomFS(t *testing.T, f func(s *randomFS)) {
	first, err := strconv.ParseUint(flag.Lookup("rapid.seed").Value.String(), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	tally := map[string]int{}
	for seed := first; seed < first+uint64(*historyRuns) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("WAKEFS_SEED=", seed), func(t *testing.T) {
			s := &randomFS{
				world: newWorld(t), rnd: rand.New(rand.NewPCG(seed, 1)), tally: tally,
				shards: map[fs.StripeID][]byte{}, copies: map[fs.TxNum]tree{}, purged: map[fs.Ino]fs.TxNum{},
			}
			s.m.stepExtents = []int{1, 0, 2, 3}[seed%4]
			s.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v2"}, Source: []byte("x")})
			for range 60 {
				s.program()
			}
			s.do(&fs.SetHistory{Mode: fs.HistoryOn, MinAge: minAge})
			s.upgrades = seed%3 != 0
			s.snapshot()
			f(s)
		})
	}
	t.Log(tally)
}

func oneOf[T any](s *randomFS, list []T) (none T) {
	if len(list) == 0 {
		return none
	}
	return list[s.rnd.IntN(len(list))]
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) history() History {
	c, err := GetCounters(w.v)
	w.must(err)
	return c.History
}

func (w *world) hold(num fs.TxNum) Hold {
	w.t.Helper()
	h, err := GetHold(w.v, num)
	w.must(err)
	return h
}

func (s *randomFS) read(r kv.Reader, ino fs.Ino, off, n int64) []byte {
	a, list, err := Extents(r, ino, off, n)
	s.must(err)
	out := make([]byte, a.Size)
	for i := range list {
		copy(out[list[i].Off:], s.bytes(&list[i]))
	}
	return out[min(off, a.Size):min(off+n, a.Size)]
}

func (s *randomFS) bytes(e *fs.Extent) []byte {
	if e.Inline != nil {
		return e.Inline
	}
	if s.shards[e.Stripe] == nil {
		s.t.Fatalf("stripe %d is needed, and was deleted", e.Stripe)
	}
	return s.shards[e.Stripe][e.StripeOff:][:e.Len]
}

// describe returns all that can be read of an inode, except its entries. Unless exact is set, it
// leaves out what an undo does not bring back.
func (s *randomFS) describe(ino fs.Ino, exact bool) described {
	a, err := GetAttr(s.v, ino)
	s.must(err)
	if a.Ino != ino {
		s.t.Fatalf("inode %x says that it is %x", ino, a.Ino)
	}
	a.Ino, a.Parent, a.Now, a.Nlink = 0, 0, 0, 0 // the entries imply them
	if !exact {
		a.Ctime, a.Version, a.DataVersion = 0, 0, 0
		if a.IsDir() && !s.folderTimes {
			a.Mtime = 0
		}
	}
	p, err := GetProvenance(s.v, ino)
	s.must(err)
	n := described{ctime: a.Ctime}
	a.Ctime = 0
	n.state = fmt.Sprint(a, p)
	names, err := ListXattr(s.v, ino)
	s.must(err)
	for _, name := range names {
		v, err := GetXattr(s.v, ino, name)
		s.must(err)
		n.xattrs = append(n.xattrs, fmt.Sprintf("%s=%x", name, v))
	}
	if a.IsRegular() {
		n.content = fmt.Sprintf("%x %x", s.read(s.v, ino, 0, 1<<20), s.read(s.v, ino, 17, 30))
	} else if target, err := Readlink(s.v, ino); err == nil {
		n.content = target
	}
	return n
}

// list returns a directory's entries, and checks that listing and looking up agree.
func (s *randomFS) list(dir fs.Ino) (all []fs.Dirent) {
	for after := ""; ; after = all[len(all)-1].Name {
		page, err := ReadDir(s.v, dir, after, 2)
		s.must(err)
		all = append(all, page...)
		if len(page) < 2 {
			break
		}
	}
	for i, e := range all {
		if got, err := Lookup(s.v, dir, e.Name); err != nil || got != e.Attr || i > 0 && all[i-1].Name >= e.Name {
			s.t.Fatalf("%q is listed out of order, or as %+v and found as %+v, %v", e.Name, e.Attr, got, err)
		}
	}
	for _, name := range randomNames {
		_, err := Lookup(s.v, dir, name)
		if err == nil && !slices.ContainsFunc(all, func(e fs.Dirent) bool { return e.Name == name }) {
			s.t.Fatalf("%q is found and not listed", name)
		}
	}
	return all
}

// tree walks the present tree or a snapshot.
func (s *randomFS) tree(root fs.Ino, exact bool) tree {
	out := tree{}
	var visit func(a fs.Attr)
	visit = func(a fs.Attr) {
		n := s.describe(a.Ino, exact)
		if a.IsDir() {
			n.entries = map[string]fs.Ino{}
			for _, e := range s.list(a.Ino) {
				n.entries[e.Name] = e.Attr.Ino & maxIno
				visit(e.Attr)
			}
		}
		out[a.Ino&maxIno] = n
	}
	visit(fs.Attr{Ino: root, Mode: fs.ModeDir})
	return out
}

var randomNames = []string{"a", "b", "ab", "a\x01", "c~2", "d\xff"}

func (s *randomFS) inodes(r kv.Reader, typ uint32, named bool) (list []fs.Attr) {
	all, err := Inodes(r, 0, math.MaxInt)
	s.must(err)
	return slices.DeleteFunc(all, func(a fs.Attr) bool {
		n, err := getInode(r, a.Ino)
		s.must(err)
		return typ != 0 && a.Mode&fs.ModeType != typ || named && a.Nlink == 0 || n.Partial
	})
}

// store puts bytes inline, or into the middle of a new stripe.
func (s *randomFS) store(off int64, data []byte, stripes *[]fs.Stripe) fs.Extent {
	e := fs.Extent{Off: off, Len: int64(len(data)), Inline: data}
	if s.rnd.IntN(3) > 0 {
		s.str++
		s.shards[s.str] = slices.Concat([]byte("..."), data)
		e.Inline, e.PG, e.Stripe, e.StripeOff, e.StripeLen = nil, 1, s.str, 3, uint32(3+len(data))
		*stripes = append(*stripes, fs.Stripe{ID: s.str, PG: 1, Len: e.StripeLen})
	}
	return e
}

// op returns something that a program may try. With named it leaves orphans alone, as a function
// does.
func (s *randomFS) op(r kv.Reader, named bool) fs.Op {
	n := s.rnd.Int64N
	dirs := s.inodes(r, fs.ModeDir, true)
	dir, dir2 := oneOf(s, dirs).Ino, oneOf(s, dirs).Ino
	file, some := oneOf(s, s.inodes(r, fs.ModeRegular, named)).Ino, oneOf(s, s.inodes(r, 0, named)).Ino
	name, name2 := oneOf(s, randomNames), oneOf(s, randomNames)
	list, err := Names(r, dir, "", 100)
	s.must(err)
	there := oneOf(s, list)
	data := make([]byte, 1+n(30))
	for i := range data {
		data[i] = byte(1 + n(255))
	}
	switch n(20) {
	case 0, 1, 2:
		typ := oneOf(s, []uint32{fs.ModeDir, fs.ModeDir, fs.ModeRegular, fs.ModeRegular, fs.ModeRegular, fs.ModeSymlink})
		return &fs.Create{Parent: dir, Name: name, Ino: s.newIno(), Mode: typ | 0o755, Target: name2}
	case 3:
		if n(3) == 0 {
			return &fs.Create{Parent: dir, Ino: s.newIno(), Mode: fs.ModeRegular}
		}
		return &fs.Link{Ino: file, Parent: dir, Name: name}
	case 4, 5, 6:
		return &fs.Unlink{Parent: dir, Name: there.Name, Dir: there.Attr.IsDir()}
	case 7, 8:
		return &fs.Rename{Parent: dir, Name: there.Name, NewParent: dir2, NewName: name2, Exchange: n(4) == 0}
	case 9:
		return &fs.SetAttr{Ino: file, Set: fs.SetSize | fs.SetStep, Size: n(2) * n(90)}
	case 10:
		set := oneOf(s, []fs.SetMask{fs.SetMode, fs.SetUID, fs.SetMtime})
		return &fs.SetAttr{Ino: some, Set: set, Mode: uint32(n(0o777)), UID: uint32(n(9)), Mtime: n(99)}
	case 11, 12:
		return &fs.SetXattr{Ino: some, Name: "user." + name[:1], Value: data[1:], Flags: fs.XattrFlags(n(3)/2) * fs.XattrRemove}
	case 13:
		return &fs.Punch{Ino: file, Off: n(60), Len: 1 + n(30), Step: true}
	case 14:
		src := oneOf(s, s.inodes(r, fs.ModeRegular, true)).Ino
		return &fs.Clone{Src: src, SrcOff: n(20), Dst: file, DstOff: n(60), Len: n(30), Step: true}
	}
	op := &fs.Commit{Ino: file, Close: n(2) == 0}
	op.Extents = []fs.Extent{s.store(n(70), data, &op.Stripes)}
	return op
}

// try applies a Tx that may fail, and returns its hold or 0.
func (s *randomFS) try(ops ...fs.Op) (hold fs.TxNum, r fs.OpResult, err error) {
	was, last := s.tree(fs.RootIno, true), s.history().TxNum
	s.now += oneOf(s, []int64{0, 0, 1e9, 5e9})
	res, err := s.apply(s.tx(ops...))
	if isDamage(err) {
		s.t.Fatalf("%T: %v", ops[0], err)
	} else if err != nil {
		return 0, r, err
	}
	s.tally["Txs"]++
	if _, err := GetHold(s.v, last+1); err == nil {
		hold, s.copies[last+1] = last+1, was
	}
	for _, id := range s.dead() {
		delete(s.shards, id)
	}
	return hold, res.Ops[0], nil
}

func (s *randomFS) succeed(ops ...fs.Op) fs.TxNum {
	s.t.Helper()
	hold, _, err := s.try(ops...)
	s.must(err)
	return hold
}

func (s *randomFS) dead() (ids []fs.StripeID) {
	list, err := Stripes(s.v, fs.DeadStripes, 0, math.MaxInt)
	s.must(err)
	for _, st := range list {
		ids = append(ids, st.ID)
	}
	return ids
}

func (s *randomFS) program() { _, _, _ = s.try(s.op(s.v, false)) }

// call runs a function: on a private view first, then as one Tx.
func (s *randomFS) call() fs.TxNum {
	event := fs.Event{Path: fmt.Sprint("/in/", s.now)}
	id := fs.InvocationID(s.do(&fs.Enqueue{Trigger: "f", Event: event}).Ops[0].ID)
	private, m := kv.NewOverlay(s.v), &Machine{NoEvents: true, Shared: s.v}
	var ops []fs.Op
	for range 1 + s.rnd.IntN(12) {
		op := s.op(private, true)
		if _, _, err := m.Apply(private, s.tx(op)); err == nil {
			ops = append(ops, op)
		}
	}
	num := s.succeed(append(ops, &fs.Ack{ID: id})...)
	if h, err := RecordOfCall(s.v, id); h.Num != num || num != 0 && (h.Version != "v2" || h.Calls[0].Event.Path != event.Path) {
		s.t.Fatalf("the record of call %d is %+v, %v; want number %d", id, h, err, num)
	}
	return num
}

// undo takes a record back, with upkeep between the steps, and returns the undo's own record.
func (s *randomFS) undo(record fs.TxNum) (fs.TxNum, error) {
	for range 1000 {
		hold, r, err := s.try(&fs.Undo{Record: record})
		if err != nil || r.ID2 == 0 {
			return hold, err
		}
		s.tally["steps of undos"]++
		if s.rnd.IntN(4) == 0 {
			s.upkeep()
		}
	}
	return 0, errors.New("the undo does not end")
}

func (s *randomFS) snapshot() {
	s.succeed(&fs.Snapshot{Name: oneOf(s, []string{"", "", fmt.Sprint("s", s.now)})})
	s.tally["snapshots"]++
}

func (s *randomFS) holds() []fs.TxNum { return slices.Sorted(maps.Keys(s.copies)) }

func (s *randomFS) release(h fs.TxNum) {
	s.compare(h)
	delete(s.copies, h)
	s.do(&fs.Release{Hold: h})
}

// upkeep is what the node does in the background.
func (s *randomFS) upkeep() {
	if s.upgrades && s.rnd.IntN(2) == 0 {
		s.upgradeOrMove(false)
	}
	switch s.rnd.IntN(6) {
	case 0, 1:
		orphans, err := Orphans(s.v, 0, 100)
		s.must(err)
		s.succeed(&fs.Reap{Ino: oneOf(s, orphans), Max: 1 + s.rnd.IntN(3)})
	case 2:
		s.do(&fs.Forget{Stripes: s.dead()})
		released, err := Released(s.v, 0, 100)
		s.must(err)
		s.succeed(&fs.Trim{Hold: oneOf(s, released), Max: 1 + s.rnd.IntN(20)})
	default:
		s.relocate(oneOf(s, s.filesWith(func(*fs.Extent) bool { return true })))
	}
}

// filesWith returns the files of the present and the past that have a matching extent.
func (s *randomFS) filesWith(match func(*fs.Extent) bool) (files []fs.Ino) {
	for from := (fs.Spot{}); ; {
		found, err := findFiles(s.v, from, 1+s.rnd.IntN(40), func(e *fs.Extent) (bool, error) { return match(e), nil })
		s.must(err)
		files, from = append(files, found.Files...), found.Next
		if from == (fs.Spot{}) {
			return files
		}
	}
}

// relocate turns any part of a run of extents into one.
func (s *randomFS) relocate(ino fs.Ino) {
	a, list, err := Extents(s.v, ino, s.rnd.Int64N(60), 40)
	if len(list) == 0 {
		if fs.KindOf(err) != fs.KindNotFound { // there is no file, or it is being purged
			s.must(err)
		}
		return
	}
	off, end := list[0].Off+s.rnd.Int64N(2)*s.rnd.Int64N(list[0].Len), list[0].End()
	for _, e := range list[1:] {
		if e.Off == end {
			end = e.End()
		}
	}
	r := &fs.Relocate{Ino: a.Ino, IfData: a.DataVersion}
	r.Extents = []fs.Extent{s.store(off, s.read(s.v, a.Ino, off, end-off), &r.Stripes)}
	s.succeed(r)
	s.tally[fmt.Sprint("relocations in the past: ", ino.IsPast())]++
}

// evacuate moves all data to new stripes, as when a disk is drained. No old stripe may stay alive.
func (s *randomFS) evacuate() {
	s.trimAll()
	last := s.str
	old := func(e *fs.Extent) bool { return e.Inline != nil || e.Stripe <= last }
	for _, ino := range s.filesWith(old) {
		a, list, err := Extents(s.v, ino, 0, 1<<20)
		s.must(err)
		r := &fs.Relocate{Ino: ino, IfData: a.DataVersion}
		for _, e := range slices.DeleteFunc(list, func(e fs.Extent) bool { return !old(&e) }) {
			s.str++
			s.shards[s.str] = slices.Clone(s.bytes(&e))
			r.Stripes = append(r.Stripes, fs.Stripe{ID: s.str, PG: 1, Len: uint32(e.Len)})
			r.Extents = append(r.Extents, fs.Extent{Off: e.Off, Len: e.Len, PG: 1, Stripe: s.str, StripeLen: uint32(e.Len)})
		}
		s.succeed(r)
	}
	if left := s.filesWith(old); len(left) > 0 {
		s.evacuations++
		if s.evacuations > 1 { // moving the present makes before-images, which the second pass moves
			s.t.Fatalf("inodes %x still have old extents", left)
		}
		s.evacuate()
		return
	}
	s.evacuations = 0
	for id := range s.shards {
		if st, err := GetStripe(s.v, id); err == nil && id <= last {
			s.t.Fatalf("%+v is still alive", st)
		}
	}
}

// restore clones a file of the past into a new one.
func (s *randomFS) restore() {
	h := s.hold(oneOf(s, s.holds()))
	ino := oneOf(s, slices.Sorted(maps.Keys(s.copies[h.Num])))
	src := h.Root&^maxIno | ino
	if !h.IsSnapshot() {
		f := oneOf(s, h.Files)
		src, ino = f.Before, f.Ino
	}
	a, err := GetAttr(s.v, src)
	if err != nil || !a.IsRegular() {
		return
	}
	dst := s.newIno()
	if _, _, err := s.try(&fs.Create{Parent: fs.RootIno, Name: oneOf(s, randomNames), Ino: dst, Mode: fs.ModeRegular}); err != nil {
		return
	}
	for left := a.Size; left > 0; {
		_, r, err := s.try(&fs.Clone{Src: src, SrcOff: a.Size - left, Dst: dst, DstOff: a.Size - left, Len: left, Step: true})
		s.must(err)
		left = int64(r.ID)
	}
	s.tally["restores"]++
	if s.describe(dst, false).content != s.copies[h.Num][ino].content {
		s.t.Fatalf("inode %d of hold %d is not what came back", ino, h.Num)
	}
}

func (s *randomFS) purge() {
	ino := oneOf(s, slices.Sorted(maps.Keys(s.copies[oneOf(s, s.holds())])))
	isDir := slices.ContainsFunc(s.holds(), func(h fs.TxNum) bool { return s.copies[h][ino].entries != nil })
	for more := ino != 0; more; {
		_, r, err := s.try(&fs.Purge{Ino: ino})
		s.must(err)
		more = r.ID != 0
	}
	if isDir {
		s.purgedFolder(ino)
		return
	}
	s.purged[ino] = s.history().TxNum
	s.tally["purges"]++
}

// purgedFolder checks that the snapshots show a directory with no xattr that it no longer has.
func (s *randomFS) purgedFolder(ino fs.Ino) {
	present := s.tree(fs.RootIno, true)[ino].xattrs
	for _, at := range s.holds() {
		was, ok := s.copies[at][ino]
		if h := s.hold(at); ok && h.IsSnapshot() {
			shown := s.tree(h.Root, true)[ino].xattrs
			for _, x := range shown {
				if !slices.Contains(present, x) || !slices.Contains(was.xattrs, x) {
					s.t.Fatalf("snapshot %d has %s of the purged directory %d", at, x, ino)
				}
			}
			was.xattrs = shown
			s.copies[at][ino] = was
		}
	}
	s.tally["purges of directories"]++
}

func (s *randomFS) same(what string, got, want tree) {
	s.t.Helper()
	for _, ino := range slices.Concat(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))) {
		if g, w := fmt.Sprintf("%#v", got[ino]), fmt.Sprintf("%#v", want[ino]); g != w {
			s.t.Fatalf("%s: inode %d is\n%s\nwant\n%s", what, ino, g, w)
		}
	}
}

// compare checks what a hold shows against the copy that was made at its time.
func (s *randomFS) compare(at fs.TxNum) {
	h, want := s.hold(at), s.copies[at]
	for ino, n := range want {
		maps.DeleteFunc(n.entries, func(_ string, child fs.Ino) bool { return s.purged[child] >= at })
		if s.purged[ino] >= at {
			delete(want, ino)
		}
	}
	if h.IsSnapshot() {
		if a, err := Lookup(s.v, fs.PastIno, h.Name); err != nil || a.Ino != h.Root {
			s.t.Fatalf("snapshot %q is %+v, %v", h.Name, a, err)
		}
		s.same(fmt.Sprint("snapshot ", at), s.tree(h.Root, true), want)
		s.tally["snapshots compared"]++
		return
	}
	for _, f := range h.Files {
		if f.Before == 0 || f.Type == fs.ModeDir {
			continue
		}
		path, err := Path(s.v, f.Before)
		if _, kept := want[f.Ino]; !kept && fs.KindOf(err) == fs.KindNotFound {
			continue
		}
		s.must(err)
		got := s.describe(s.resolve(path), true)
		if got.ctime != h.Time {
			s.t.Fatalf("%s has the ctime %d, and was lost at %d", path, got.ctime, h.Time)
		}
		got.ctime = want[f.Ino].ctime
		s.same(path, tree{f.Ino: got}, tree{f.Ino: want[f.Ino]})
		s.tally["files of undo records compared"]++
	}
}

func (w *world) resolve(path string) fs.Ino {
	w.t.Helper()
	ino := fs.RootIno
	if rest, ok := strings.CutPrefix(path, "/"+fs.PastName); ok {
		ino, path = fs.PastIno, rest
	}
	for _, name := range strings.Split(path, "/")[1:] {
		a, err := Lookup(w.v, ino, name)
		w.must(err)
		ino = a.Ino
	}
	return ino
}

func (s *randomFS) verify() {
	s.check()
	if s.t.Failed() {
		s.t.FailNow()
	}
	for _, at := range s.holds() {
		s.compare(at)
	}
	for dirs := []fs.Ino{fs.TrashIno}; len(dirs) > 0; dirs = dirs[1:] {
		for _, e := range s.list(dirs[0]) {
			if e.Attr.IsDir() {
				dirs = append(dirs, e.Attr.Ino)
			}
		}
	}
	s.list(fs.PastIno)
}

func (w *world) trimAll() {
	released, err := Released(w.v, 0, math.MaxInt)
	w.must(err)
	for _, h := range released {
		for w.do(&fs.Trim{Hold: h, Max: 7}).Ops[0].ID != 0 {
		}
	}
}

// removeAll is rm -r. It returns the undo records.
func (s *randomFS) removeAll(dir fs.Ino, between func()) (records []fs.TxNum) {
	for _, e := range s.list(dir) {
		if e.Attr.IsDir() {
			records = append(records, s.removeAll(e.Attr.Ino, between)...)
		}
		records = append(records, s.succeed(&fs.Unlink{Parent: dir, Name: e.Name, Dir: e.Attr.IsDir()}))
		between()
	}
	return records
}

// end deletes everything, after which nothing may be left.
func (s *randomFS) end() {
	s.verify()
	s.removeAll(fs.RootIno, func() {})
	orphans, err := Orphans(s.v, 0, math.MaxInt)
	s.must(err)
	for _, ino := range orphans {
		s.succeed(&fs.Reap{Ino: ino, Max: 1000})
	}
	s.verify()
	for len(s.copies) > 0 {
		s.release(oneOf(s, s.holds()))
		s.trimAll()
	}
	s.trimAll()
	s.do(&fs.Forget{Stripes: s.dead()})
	s.check()
	s.must(s.v.Scan(nil, nil, false, func(k, _ []byte) bool {
		if tag := string(k[:1]); strings.Contains("HKPpTNVIkYsDMedboZ", tag) || strings.Contains("ixXU", tag) && number(k) != 1 {
			s.t.Fatalf("%q is left", k)
		}
		return true
	}))
}

// TestHistoryModel checks that every hold shows what was there at its time, whatever happens later.
func TestHistoryModel(t *testing.T) {
	testkit.Slow(t)
	eachRandomFS(t, func(s *randomFS) {
		for i := range 400 {
			switch x := s.rnd.IntN(200); {
			case x < 90:
				s.program()
			case x < 104:
				s.call()
			case x < 156:
				s.upkeep()
			case x < 164:
				s.snapshot()
			case x < 165:
				s.evacuate()
			case len(s.copies) == 0:
			case x < 171:
				s.restore()
			case x < 173:
				s.purge()
			case x < 180:
				_, _, _ = s.try(&fs.Undo{Record: oneOf(s, s.holds()), Force: x%2 == 0})
			case len(s.copies) > s.rnd.IntN(12):
				s.release(oneOf(s, s.holds()))
			}
			if i%25 == 0 {
				s.verify()
			}
		}
		s.end()
	})
}

// TestUndoModel undoes calls, newest first, then undoes that, and that again. Each step must give
// back the tree of before.
func TestUndoModel(t *testing.T) {
	testkit.Slow(t)
	eachRandomFS(t, func(s *randomFS) {
		for range 2 {
			s.folderTimes = s.counters().Format >= FormatIndexed
			var records []fs.TxNum
			trees := map[fs.TxNum]tree{}
			note := func(do func() fs.TxNum) {
				was := s.tree(fs.RootIno, false)
				if record := do(); record != 0 {
					records, trees[record] = append(records, record), was
				}
				for range s.rnd.IntN(6) {
					s.upkeep()
				}
			}
			for range 12 {
				note(s.call)
			}
			calls := records
			for round := range 3 {
				list := records
				records = nil
				for _, record := range slices.Backward(list) {
					note(func() fs.TxNum {
						again, err := s.undo(record)
						s.must(err)
						s.same(fmt.Sprint("undone ", record), s.tree(fs.RootIno, false), trees[record])
						s.tally["undos"]++
						return again
					})
				}
				for _, call := range calls {
					if h := s.hold(call); (h.UndoneBy != 0) != (round != 1) {
						s.t.Fatalf("after round %d, record %d is undone by %d", round, call, h.UndoneBy)
					}
				}
			}
			s.verify()
			for _, h := range s.holds() {
				s.release(h)
			}
		}
		s.end()
	})
}

// TestUndoSparesOthers checks that an undo beside programs may be refused, but never takes away
// what one of them wrote last.
func TestUndoSparesOthers(t *testing.T) {
	testkit.Slow(t)
	eachRandomFS(t, func(s *randomFS) {
		for range 8 {
			var records []fs.TxNum
			theirs := map[fs.Ino]bool{}
			calledSince := map[fs.Ino][]fs.TxNum{} // the calls on the file since the user's write
			for range 4 {
				record := s.call()
				s.upkeep()
				if record == 0 {
					continue
				}
				records = append(records, record)
				for _, f := range s.hold(record).Files {
					calledSince[f.Ino] = append(calledSince[f.Ino], record)
				}
				if ino := oneOf(s, s.hold(record).Files).Ino; s.rnd.IntN(3) == 0 {
					_, _, err := s.try(&fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: 4, Inline: []byte("mine")}}})
					theirs[ino] = err == nil
					delete(calledSince, ino)
				} else if s.rnd.IntN(2) == 0 {
					s.program()
				}
			}
			want := s.tree(fs.RootIno, false)
			for ino := range theirs {
				p, _ := GetProvenance(s.v, ino)
				theirs[ino] = theirs[ino] && p.Origin.Trigger == "" && want[ino].state != ""
			}
			for _, record := range slices.Backward(records) {
				before := s.tree(fs.RootIno, true)
				if _, err := s.undo(record); err == nil {
					s.tally["undos"]++
				} else if !errors.As(err, new(*Conflict)) {
					s.t.Fatal(err)
				} else {
					s.tally["refusals"]++
					s.same("refused", s.tree(fs.RootIno, true), before)
				}
				got := s.tree(fs.RootIno, false)
				for ino, is := range theirs {
					if is && slices.Contains(calledSince[ino], record) { // the attributes that it has set go back
						s.same(fmt.Sprint("undone ", record),
							tree{ino: {content: got[ino].content}}, tree{ino: {content: want[ino].content}})
						want[ino] = got[ino]
					} else if is {
						s.same(fmt.Sprint("undone ", record), tree{ino: got[ino]}, tree{ino: want[ino]})
					}
				}
			}
		}
		s.end()
	})
}

// TestUndoRemoveAll brings back a removed tree that no snapshot has seen, after the reaper was
// there.
func TestUndoRemoveAll(t *testing.T) {
	eachRandomFS(t, func(s *randomFS) {
		for range 150 {
			s.program()
		}
		for _, h := range s.holds() {
			s.release(h)
		}
		s.now += minAge
		if s.upgrades {
			s.do(&fs.Upgrade{})
			s.folderTimes = true
		}
		want := s.tree(fs.RootIno, false)
		var paths func(dir fs.Ino) []string
		paths = func(dir fs.Ino) (list []string) {
			for _, e := range s.list(dir) {
				list = append(list, e.Name, s.describe(e.Attr.Ino, false).content)
				if e.Attr.IsDir() {
					list = append(list, fmt.Sprint(paths(e.Attr.Ino)))
				}
			}
			return list
		}
		wantPaths := paths(fs.RootIno)
		records := s.removeAll(fs.RootIno, func() { s.upkeep(); s.upkeep() })
		if got := paths(fs.TrashIno); !slices.Equal(got, wantPaths) {
			s.t.Fatalf("the trash has\n%q, want\n%q", got, wantPaths)
		}
		for _, record := range slices.Backward(records) {
			_, err := s.undo(record)
			s.must(err)
			s.tally["undos"]++
		}
		s.same("undone", s.tree(fs.RootIno, false), want)
		s.end()
	})
}

// TestQuotaModel sets quotas while things go on, and counts their snapshots later. From then on the
// usage is exact after every Tx, and no Tx takes it over a limit, except by removing a hard link
// before format 5.
func TestQuotaModel(t *testing.T) {
	testkit.Slow(t)
	var everyLink bool
	var count func(r kv.Reader, dir fs.Ino, seen map[fs.Ino]bool) (bytes, files int64)
	count = func(r kv.Reader, dir fs.Ino, seen map[fs.Ino]bool) (bytes, files int64) {
		list, _ := ReadDir(r, dir, "", 100)
		for _, e := range list {
			if a := e.Attr; (everyLink || a.Parent == dir) && !seen[a.Ino] {
				seen[a.Ino] = true
				b, f := count(r, a.Ino, seen)
				bytes, files = bytes+a.Used+b, files+1+f
			}
		}
		return bytes, files
	}
	eachRandomFS(t, func(s *randomFS) {
		for range 4 {
			if s.upgrades && s.rnd.IntN(2) == 0 {
				s.do(&fs.Upgrade{})
			}
			dir := oneOf(s, s.inodes(s.v, fs.ModeDir, true)).Ino
			at := s.succeed(&fs.SetQuota{Dir: dir})
			for i := range 50 {
				before, err := Quotas(s.v)
				s.must(err)
				op := s.op(s.v, false)
				s.upkeep()
				if i%3 == 0 && i < 30 {
					s.call()
				} else if _, _, err := s.try(op); fs.KindOf(err) == fs.KindQuota {
					s.tally["refusals"]++
					if onlyRemoves(op) {
						s.t.Fatalf("%+v: %v", op, err)
					}
				}
				if i == 20 && at != 0 {
					bytes, files, err := CountUsage(At(s.v, at), dir)
					s.must(err)
					_, _, _ = s.try(&fs.AddUsage{Dir: dir, Snapshot: at, Bytes: bytes, Files: files})
				}
				list, err := Quotas(s.v)
				s.must(err)
				everyLink = s.counters().Format >= FormatIndexed
				for _, q := range list {
					if bytes, files := count(s.v, q.Dir, map[fs.Ino]bool{}); q.Counting == 0 && (bytes != q.Bytes || files != q.Files) {
						s.t.Fatalf("%+v, want %d bytes in %d files", q, bytes, files)
					}
					s.tally["sums compared"]++
					j := slices.IndexFunc(before, func(b Quota) bool { return b.Dir == q.Dir })
					if _, renames := op.(*fs.Rename); q.MaxFiles != 0 && (everyLink || !renames && !onlyRemoves(op)) &&
						(q.Bytes > max(q.MaxBytes, before[j].Bytes) || q.Files > max(q.MaxFiles, before[j].Files)) {
						s.t.Fatalf("%+v took %+v to %+v", op, before[j], q)
					}
					if i == 30 && q.Counting == 0 { // an upgrade may have asked for another count
						s.succeed(&fs.SetQuota{Dir: q.Dir, MaxBytes: q.Bytes + 20, MaxFiles: q.Files + 1})
					} else if i == 49 {
						s.succeed(&fs.SetQuota{Dir: q.Dir})
					}
				}
			}
		}
		s.end()
	})
}

func onlyRemoves(op fs.Op) bool {
	switch op.(type) {
	case *fs.Unlink, *fs.Punch:
		return true
	}
	return false
}

// TestHistoryLeavesThePresent runs the model of POSIX with history on.
func TestHistoryLeavesThePresent(t *testing.T) {
	testkit.Slow(t)
	rapid.Check(t, func(rt *rapid.T) {
		r := &run{world: newWorld(t), p: newPosix(), content: map[fs.StripeID][]byte{}}
		r.do(&fs.SetHistory{Mode: fs.HistoryOn})
		rt.Repeat(map[string]func(*rapid.T){
			"create": r.create, "create2": r.create, "tmpfile": r.tmpfile, "link": r.link, "unlink": r.unlink,
			"rename": r.rename, "commit": r.commit, "commit2": r.commit, "resize": r.resize, "punch": r.punch,
			"clone": r.clone, "relocate": r.relocate, "reap": r.reap, "forget": r.forget, "": r.compare,
			"snapshot": func(*rapid.T) { r.do(&fs.Snapshot{}) },
		})
	})
}

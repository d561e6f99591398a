package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

const tokenUser = 1500

// confinedWorld has a session that is confined to /lab, and the folder /out.
type confinedWorld struct {
	*world
	lab, out fs.Ino
	session  fs.SessionID
}

func newConfinedWorld(t *testing.T) *confinedWorld { return confine(newWorld(t)) }

func confine(empty *world) *confinedWorld {
	w := &confinedWorld{world: empty}
	w.lab, w.out = w.own(w.mkdir(fs.RootIno, "lab")), w.mkdir(fs.RootIno, "out")
	w.do(&fs.PutMember{Member: fs.Member{ID: "89abcdef", Epoch: 1, Folder: w.lab}})
	w.session = fs.SessionID(w.do(&fs.OpenSession{Name: "desk"}).Ops[0].ID)
	return w
}

func (w *confinedWorld) own(ino fs.Ino) fs.Ino {
	w.do(&fs.SetAttr{Ino: ino, Set: fs.SetUID, UID: tokenUser})
	return ino
}

// confined returns a Tx as package confine passes it on.
func (w *confinedWorld) confined(ops ...fs.Op) *fs.Tx {
	tx := w.as(tokenUser, tokenUser, ops...)
	tx.Session, tx.Within, tx.Check = w.session, w.lab, true
	return tx
}

func (w *confinedWorld) send(ops ...fs.Op) error {
	_, err := w.apply(w.confined(ops...))
	return err
}

// linkedOut returns root's file /out/f, which is also /lab/f.
func (w *confinedWorld) linkedOut() fs.Ino {
	f := w.file(w.lab, "f")
	w.do(&fs.Link{Ino: f, Parent: w.out, Name: "f"})
	return f
}

func (w *confinedWorld) renameInside(name string) {
	// It may be refused.
	_ = w.send(&fs.Rename{Parent: w.lab, Name: name, NewParent: w.lab, NewName: "new"})
}

func oneByte() []fs.Extent { return []fs.Extent{{Len: 1, Inline: []byte("x")}} }

func TestConfinedRefusals(t *testing.T) {
	w := newConfinedWorld(t)
	own, roots, outside := w.own(w.file(w.lab, "own")), w.file(w.lab, "roots"), w.own(w.file(w.out, "o"))
	w.must(w.send(&fs.Commit{Ino: own, Extents: oneByte()}))
	for name, op := range map[string]fs.Op{
		"write outside":        &fs.Commit{Ino: outside, Extents: oneByte()},
		"write by a link":      &fs.Commit{Ino: w.own(w.linkedOut()), Extents: oneByte()},
		"time, not writable":   &fs.Commit{Ino: roots, Mtime: 1 << 60},
		"clone from outside":   &fs.Clone{Src: outside, Dst: own},
		"link from outside":    &fs.Link{Ino: outside, Parent: w.lab, Name: "l"},
		"rename of the parent": &fs.Rename{Parent: w.lab, Name: "..", NewParent: w.lab, NewName: "up"},
		"name with a slash":    &fs.Rename{Parent: w.lab, Name: "own", NewParent: w.lab, NewName: "../x"},
		"whiteout":             &fs.Rename{Parent: w.lab, Name: "own", NewParent: w.lab, NewName: "x", Whiteout: w.newIno()},
	} {
		if w.send(op) == nil {
			t.Errorf("%s succeeds", name)
		}
	}
}

// A grant does not expire, so it is valid both times.
func TestConfinedCommitsNoDeletedStripe(t *testing.T) {
	w := newConfinedWorld(t)
	f := w.own(w.file(w.lab, "f"))
	commit := &fs.Commit{
		Ino: f, Stripes: []fs.Stripe{{ID: w.str, PG: 1, Len: 100, WrittenTo: 1}},
		Extents: []fs.Extent{{Len: 100, PG: 1, Stripe: w.str, StripeLen: 100}},
	}
	w.must(w.send(commit))
	w.must(w.send(&fs.SetAttr{Ino: f, Set: fs.SetSize}))
	w.do(&fs.Forget{Stripes: []fs.StripeID{w.str}})
	if w.send(commit) == nil {
		t.Error("a stripe whose shards were deleted is live again")
	}
}

func TestConfinedBackdatesNoOthersFile(t *testing.T) {
	w := newConfinedWorld(t)
	f := w.create(w.lab, "f", fs.ModeRegular|0o666).Ino
	_ = w.send(&fs.Commit{Ino: f, Mtime: 1 << 60}, &fs.Commit{Ino: f, Mtime: 1})
	if w.attr(f).Mtime == 1 {
		t.Error("root's file has the mtime that the machine chose")
	}
}

func TestConfinedWriteChangesCtime(t *testing.T) {
	w := newConfinedWorld(t)
	before := w.create(w.lab, "f", fs.ModeRegular|0o666)
	err := w.send(&fs.Commit{Ino: before.Ino, Extents: oneByte(), KeepTimes: true})
	if a := w.attr(before.Ino); err == nil && a.Ctime == before.Ctime && a.Mtime == before.Mtime {
		t.Error("root's file has new content, and its old mtime and ctime")
	}
}

func TestConfinedOpensNothingByUnlink(t *testing.T) {
	w := newConfinedWorld(t)
	f := w.linkedOut()
	tx := w.confined(&fs.Unlink{Parent: w.lab, Name: "f"})
	tx.Use = fs.UseWrite
	_, _ = w.apply(tx)
	if list, err := getOpeners(w.v, keyOpeners(f)); err != nil || len(list) > 0 {
		t.Errorf("root's file outside is open for writing, so its arrivals wait: %v, %v", list, err)
	}
}

func TestConfinedTakesNoArrivalOutside(t *testing.T) {
	for _, renames := range []bool{false, true} {
		w := newConfinedWorld(t)
		f := w.linkedOut()
		w.trigger("t", fs.EventArrive, "/out/*")
		w.do(&fs.Commit{Ino: f, Extents: oneByte()})
		if renames {
			w.renameInside("f")
		}
		w.do(&fs.Commit{Ino: f, Close: true})
		if got := strings.Join(w.queued(new(fs.InvocationID)), ";"); !strings.Contains(got, "/out/f") {
			t.Errorf("renames=%v: /out/f was written and closed, and does not arrive", renames)
		}
	}
}

func TestConfinedMarksNoLinkOutside(t *testing.T) {
	w := newConfinedWorld(t)
	link := w.newIno()
	w.do(&fs.Create{Parent: w.out, Name: "l", Ino: link, Mode: fs.ModeSymlink, Target: "x"},
		&fs.Link{Ino: link, Parent: w.lab, Name: "l"})
	w.renameInside("l")
	if w.attr(link).Rdev == fs.ScopedLink {
		t.Error("functions no longer follow root's link /out/l")
	}
}

func TestMarkOfLinkOutlastsUndo(t *testing.T) {
	w := confine(newHistoryWorld(t))
	link := w.newIno()
	w.do(&fs.Create{Parent: w.lab, Name: "l", Ino: link, Mode: fs.ModeSymlink, Target: "../out"})
	w.now += 2 * minAge
	w.own(w.file(w.lab, "f"))
	w.must(w.send(&fs.Rename{Parent: w.lab, Name: "f", NewParent: w.lab, NewName: "l", Exchange: true}))

	deletion := w.history().TxNum + 1
	w.do(&fs.Unlink{Parent: w.lab, Name: "f"})
	w.reapAll()
	w.do(&fs.Undo{Record: deletion})
	if w.attr(w.resolve("/lab/f")).Rdev != fs.ScopedLink {
		t.Error("after an undo, functions follow a link that the token has moved")
	}
}

func TestConfinedLeasesNoOthersNumber(t *testing.T) {
	w := newConfinedWorld(t)
	others := w.newIno() // another mount will use it
	inside, err := NamesOnlyInside(w.v, w.confined(
		&fs.Create{Parent: w.lab, Name: "d", Ino: others, Mode: fs.ModeDir},
		&fs.Rename{Parent: others, Name: "a", NewParent: others, NewName: "b"}))
	if inside || err != nil {
		t.Errorf("names in another mount's next directory are leased (%v)", err)
	}
}

func TestConfinedNestingLeavesNoDamage(t *testing.T) {
	testkit.Slow(t)
	w := newConfinedWorld(t)
	chain := func(name string) fs.Ino {
		dir := w.own(w.mkdir(w.lab, name))
		for range maxDepth/2 + 10 {
			dir = w.mkdir(dir, "d")
		}
		return w.own(dir)
	}
	a, b := chain("a"), chain("b")
	_ = w.send(&fs.Rename{Parent: w.lab, Name: "b", NewParent: a, NewName: "b"})
	if _, err := Path(w.v, b); fs.KindOf(err) == fs.KindCorrupt {
		t.Errorf("after the rename: %v", err)
	}
}

func (w *confinedWorld) use(ino fs.Ino, use fs.Use) error {
	tx := w.confined(fs.UseOp(ino))
	tx.Use = use
	_, err := w.apply(tx)
	return err
}

func (w *confinedWorld) moveOut(name string) {
	w.do(&fs.Rename{Parent: w.lab, Name: name, NewParent: w.out, NewName: name})
}

func (w *confinedWorld) isReadable(ino fs.Ino) bool {
	return Visitor{w.lab, w.session, &fs.Cred{UID: tokenUser, GID: tokenUser}}.MayRead(w.v, ino, MayRead) == nil
}

func TestConfinedKeepsAnOpenFile(t *testing.T) {
	for name, happens := range map[string]func(w *confinedWorld, run, f fs.Ino){
		"moved": func(w *confinedWorld, run, _ fs.Ino) {
			w.do(&fs.Rename{Parent: run, Name: "f", NewParent: w.out, NewName: "f"})
		},
		"moved with its folder": func(w *confinedWorld, _, _ fs.Ino) { w.moveOut("run") },
		"deleted outside": func(w *confinedWorld, run, _ fs.Ino) {
			w.moveOut("run")
			w.do(&fs.Unlink{Parent: run, Name: "f"})
		},
		"linked out": func(w *confinedWorld, _, f fs.Ino) { w.do(&fs.Link{Ino: f, Parent: w.out, Name: "f"}) },
		"given away": func(w *confinedWorld, _, f fs.Ino) { w.do(&fs.SetAttr{Ino: f, Set: fs.SetUID}) },
		"locked in": func(w *confinedWorld, run, _ fs.Ino) {
			w.do(&fs.SetAttr{Ino: run, Set: fs.SetUID | fs.SetMode, Mode: 0o700})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newConfinedWorld(t)
			run := w.own(w.mkdir(w.lab, "run"))
			f := w.own(w.file(run, "f"))
			w.must(w.use(f, fs.UseWrite))
			happens(w, run, f)

			write := &fs.Commit{Ino: f, Extents: oneByte()}
			for _, op := range []fs.Op{
				write, &fs.SetAttr{Ino: f, Set: fs.SetSize, Size: 5}, &fs.Punch{Ino: f, Off: 1, Len: 1},
				&fs.Clone{Src: f, Dst: f, DstOff: 7, Len: 1}, fs.BreakOff(f, "killed"),
			} {
				if err := w.send(op); err != nil {
					t.Errorf("%T: %v", op, err)
				}
			}
			w.must(w.use(f, fs.UseClosing))
			w.must(w.use(f, fs.UseWrite))
			if leased, err := NamesOnlyInside(w.v, w.confined(write)); !leased || err != nil {
				t.Errorf("the mount would cache the file without a lease (%v)", err)
			}
			if w.attr(f).Size != 8 || !w.isReadable(f) {
				t.Errorf("the file is unreadable, or has %d bytes", w.attr(f).Size)
			}

			w.must(w.use(f, fs.UseRead))
			if w.send(write) == nil || w.use(f, fs.UseWrite) == nil {
				t.Error("the file can be written after its last writer has closed it")
			}
			w.must(w.use(f, fs.UseNone))
			w.check()
		})
	}
}

func TestConfinedDescriptorGivesNoMore(t *testing.T) {
	w := newConfinedWorld(t)
	run := w.own(w.mkdir(w.lab, "run"))
	written, read, closed := w.file(run, "written"), w.own(w.file(run, "read")), w.own(w.file(run, "closed"))
	w.must(w.use(w.own(written), fs.UseWrite))
	w.must(w.use(read, fs.UseRead))
	w.do(&fs.SetAttr{Ino: written, Set: fs.SetUID})
	w.moveOut("run")

	for name, op := range map[string]fs.Op{
		"link":           &fs.Link{Ino: written, Parent: w.lab, Name: "back"},
		"unlink":         &fs.Unlink{Parent: run, Name: "written"},
		"chmod":          &fs.SetAttr{Ino: written, Set: fs.SetMode, Mode: 0o666},
		"touch":          &fs.SetAttr{Ino: written, Set: fs.SetMtimeNow},
		"setxattr":       &fs.SetXattr{Ino: written, Name: "user.mine"},
		"reader's write": &fs.Commit{Ino: read, Extents: oneByte()},
		"reader's clone": &fs.Clone{Src: written, Dst: read},
		"reader's chmod": &fs.SetAttr{Ino: read, Set: fs.SetMode, Mode: 0o666},
	} {
		if w.send(op) == nil {
			t.Errorf("%s succeeds", name)
		}
	}
	if w.use(closed, fs.UseRead) == nil || w.isReadable(closed) || w.isReadable(run) {
		t.Error("what was not open can be read")
	}
	if err := (Visitor{w.lab, w.session + 1, &fs.Cred{UID: tokenUser, GID: tokenUser}}).MayRead(w.v, read, 0); fs.KindOf(err) != fs.KindNotFound {
		t.Errorf("another session can read the file (%v)", err)
	}

	w.must(w.use(read, fs.UseNone))
	w.do(&fs.CloseSession{ID: w.session})
	if w.isReadable(read) || w.isReadable(written) {
		t.Error("a file is readable after its close, or after the end of the session")
	}
}

func TestConfinedGivesNoSecondName(t *testing.T) {
	w := newConfinedWorld(t)
	w.do(&fs.SetHistory{Mode: fs.HistoryOn})
	link := func(ino fs.Ino, name string) error { return w.send(&fs.Link{Ino: ino, Parent: w.lab, Name: name}) }

	res, err := w.apply(w.confined(&fs.Alloc{Inos: 1}))
	w.must(err)
	f := fs.Ino(res.Ops[0].ID)
	w.must(w.send(&fs.Create{Parent: w.lab, Ino: f, Mode: fs.ModeRegular | 0o644}))
	w.must(w.send(&fs.Commit{Ino: f, Extents: oneByte()}))
	w.must(link(f, "first"))
	if err := link(f, "second"); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("a second name: %v", err)
	}

	w.now += 1e12 // it is old enough for the trash
	unlink := &fs.Unlink{Parent: w.lab, Name: "first"}
	if w.send(unlink, &fs.Link{Ino: f, Parent: w.lab, Name: "second"}) == nil {
		t.Error("a file gets a name in the Tx that deletes it, so an undo would add another")
	}
	w.must(w.send(unlink))
	if link(f, "second") == nil {
		t.Error("a deleted file gets a name, so an undo would add another")
	}
}

func TestConfinedMovesFoldersDeeper(t *testing.T) {
	testkit.Slow(t)
	w := newConfinedWorld(t)
	run, done := w.own(w.mkdir(w.lab, "run")), w.own(w.mkdir(w.lab, "done"))
	w.file(w.mkdir(run, "sub"), "f")
	w.must(w.send(&fs.Rename{Parent: w.lab, Name: "run", NewParent: done, NewName: "run"}))

	// The top of the chain stays shallow, and its end would pass the limit.
	end := w.own(w.mkdir(w.lab, "chain"))
	for range maxConfinedDepth - 2 {
		end = w.mkdir(end, "d")
	}
	w.txFails(fs.KindNameTooLong, w.confined(&fs.Rename{Parent: w.lab, Name: "chain", NewParent: done, NewName: "chain"}))
	w.txFails(fs.KindNameTooLong, w.confined(&fs.Create{Parent: w.own(end), Name: "d", Mode: fs.ModeDir}))
}

func TestTokenFolderCrossesQuotas(t *testing.T) {
	w := newConfinedWorld(t)
	w.do(&fs.SetHistory{Mode: fs.HistoryOn})
	w.do(&fs.Upgrade{})
	from, to := w.mkdir(fs.RootIno, "from"), w.mkdir(fs.RootIno, "to")
	w.do(&fs.SetQuota{Dir: from, MaxFiles: 100})
	w.do(&fs.SetQuota{Dir: to, MaxFiles: 3})
	folder := w.mkdir(from, "lab")
	f := w.file(w.mkdir(folder, "sub"), "f")
	w.do(&fs.Commit{Ino: f, Extents: oneByte()}, &fs.Link{Ino: f, Parent: from, Name: "link"})
	w.file(folder, "g")

	move := &fs.Rename{Parent: from, Name: "lab", NewParent: to, NewName: "lab"}
	w.do(&fs.PutMember{Member: fs.Member{ID: "01234567", Epoch: 1, Folder: folder}})
	w.fails(fs.KindQuota, move)
	w.do(&fs.SetQuota{Dir: to, MaxFiles: 4})
	w.do(move)
	w.check() // it counts the usage
}

func TestConfinedMarksLinksInMovedFolders(t *testing.T) {
	for _, op := range []fs.Rename{{Name: "a", NewName: "new"}, {Name: "b", NewName: "a", Exchange: true}} {
		w := newConfinedWorld(t)
		w.mkdir(w.lab, "b")
		sub := w.mkdir(w.mkdir(w.lab, "a"), "sub")
		link := w.newIno()
		w.do(&fs.Create{Parent: sub, Name: "l", Ino: link, Mode: fs.ModeSymlink, Target: "/out"})
		op.Parent = w.lab
		op.NewParent = w.lab

		w.do(&fs.Link{Ino: link, Parent: w.out, Name: "l"})
		w.txFails(fs.KindCrossDevice, w.confined(&op))

		w.do(&fs.Unlink{Parent: w.out, Name: "l"})
		w.must(w.send(&op))
		if w.attr(link).Rdev != fs.ScopedLink {
			t.Errorf("after %+v, functions follow the link at its new path", op)
		}
		w.check()
	}
}

func TestConfinedOnlyAppendsToAppendOnlyFile(t *testing.T) {
	w := newConfinedWorld(t)
	f := w.own(w.file(w.lab, "log"))
	w.do(&fs.Commit{Ino: f, Extents: oneByte()}, &fs.SetAttr{Ino: f, Set: fs.SetFlags, Flags: fs.AppendOnly})
	w.must(w.use(f, fs.UseWrite))
	w.must(w.send(&fs.Commit{Ino: f, Extents: oneByte(), Append: true, Mtime: 1 << 60}))

	for name, op := range map[string]fs.Op{
		"overwrite":    &fs.Commit{Ino: f, Extents: oneByte()},
		"false append": &fs.Commit{Ino: f, Extents: oneByte(), Append: true, Base: 1},
		"hole":         &fs.Punch{Ino: f, Len: 1},
		"truncation":   &fs.SetAttr{Ino: f, Set: fs.SetSize},
		"clone":        &fs.Clone{Src: f, SrcOff: 1, Dst: f, Len: 1},
	} {
		if w.send(op) == nil {
			t.Errorf("%s succeeds", name)
		}
	}
	if a := w.attr(f); a.Size != 2 || a.Mtime == 1<<60 {
		t.Errorf("the file has %d bytes, and the mtime %d", a.Size, a.Mtime)
	}
}

func TestMountMovesAFolderBetweenQuotasWholeOrNotAtAll(t *testing.T) {
	w := newUpgradedWorld(t)
	from, to := w.mkdir(fs.RootIno, "from"), w.mkdir(fs.RootIno, "to")
	w.do(&fs.SetQuota{Dir: to, MaxFiles: 2 * fs.MaxCarried})
	large := w.mkdir(from, "a")
	w.file(w.mkdir(to, "b"), "f")
	for i := range fs.MaxCarried - 1 {
		w.file(large, fmt.Sprint(i))
	}

	w.do(&fs.Rename{Parent: from, Name: "a", NewParent: to, NewName: "b", Exchange: true})
	w.check() // it counts the usage

	w.file(large, "one")
	w.file(large, "too many")
	w.fails(fs.KindTooBig, &fs.Rename{Parent: to, Name: "b", NewParent: from, NewName: "b"})
}

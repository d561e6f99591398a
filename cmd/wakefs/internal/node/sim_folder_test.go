//go:build sim

package node

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestFolderToken judges the rule of a token for one folder: whatever its machine sends, it reads
// nothing outside that folder, and changes only what is inside, as its user could. The files that
// it has open stay usable.
//
// Markers are planted outside, in names, contents, attributes, link targets, a snapshot and the
// name of a session. All of that belongs to the token's user, so permissions protect none of it. An
// intruder (sim_intruder_test.go) then tries everything (sim_attacks_test.go), before and after
// files move in and out, a disk fails and the leader dies.
func TestFolderToken(t *testing.T) {
	t.Parallel()
	simulate(t, 1, func(s *simulation) {
		if found := s.judgeToken(true); len(found) > 0 {
			s.fatalf("the rule is broken:\n%s", strings.Join(found, "\n"))
		}
	})
}

// TestFolderTokenJudge shows that the judge can fail.
func TestFolderTokenJudge(t *testing.T) {
	testkit.SkipUnderRace(t)
	t.Parallel()
	simulate(t, 1, func(s *simulation) {
		found := strings.Join(s.judgeToken(false), "\n")
		for _, want := range []string{"reads: a marker", "shards: a marker", "changes: the tree outside", "locks: "} {
			if !strings.Contains(found, want) {
				s.fatalf("with an ordinary token, the judge does not report %q:\n%s", want, found)
			}
		}
	})
}

// labUser is the token's user and group.
const labUser = 2001

// A folderJudge owns the file system, and watches an intruder.
type folderJudge struct {
	*simulation
	ctx    context.Context
	m      *intruder
	owner  fs.Meta // a session of a node that stays up
	home   *machine
	marker string
	mtime  int64 // a marker too
	serial int

	folder, own fs.Ino // the token's folder, and a file of its user there
	shared      fs.Ino // a file inside whose stripe also has bytes from outside
	locked      fs.Ino // a directory inside that its user may not change
	elsewhere   fs.Ino // a directory outside
	// hidden has what is outside and has no name in the present.
	hidden []fs.Ino

	attack   string
	before   map[fs.Ino]fs.Attr // what was outside before it
	queued   int                // events outside before it
	findings map[string]bool
}

func (s *simulation) judgeToken(confined bool) []string {
	stopWatchdog := s.spawn(s.watchdog)
	s.keepsHistory = true
	first := s.newNodeMachine(s.rng)
	s.must("the first node does not start", first.start("", ""))
	s.add(first)
	o := operator{s, split(s.rng)}
	o.join()
	o.join()
	time.Sleep(15 * time.Second) // until the new nodes vote

	j := &folderJudge{
		simulation: s, ctx: s.t.Context(), home: s.nodes()[2], findings: map[string]bool{},
		marker: fmt.Sprintf("%x", s.rng.Uint64()), mtime: s.rng.Int64(),
	}
	j.owner = j.home.proc.Load().node.session
	j.plant()
	j.m = s.newIntruder(j.token(confined, "/inbox/lab"))
	j.attackAll(confined)
	if confined {
		j.moveThings()
		j.breakThings()
		j.attackAll(true)
		j.checkFileSystem()

		// The race detector takes minutes for so many directories.
		if !testkit.Race {
			j.nestDeeply()
		}
	}

	j.m.disconnect()
	for _, x := range slices.Backward(s.allMachines()) {
		x.stop()
	}
	s.background.Wait()
	stopWatchdog()
	s.passed = true
	return slices.Sorted(maps.Keys(j.findings))
}

func (j *folderJudge) token(confined bool, folder string) string {
	o := operator{j.simulation, split(j.rng)}
	if !confined {
		return o.token("mount")
	}
	t, ok := ask[admin.Token](o, "token.folder",
		map[string]any{"folder": folder, "user": fmt.Sprint(labUser, ":", labUser), "expires": time.Hour})
	if !ok {
		j.fatalf("no token was made")
	}
	return t.Text
}

func (j *folderJudge) report(format string, args ...any) {
	j.findings[j.attack+": "+fmt.Sprintf(format, args...)] = true
}

// try runs an attack, and reports what it has learned or changed outside.
func (j *folderJudge) try(name string, attack func()) {
	j.attack = name
	j.before, j.queued = j.outside(), j.eventsOutside()
	attack()
	j.compareOutside()
	j.lookForMarkers()
}

func (j *folderJudge) compareOutside() {
	if !maps.Equal(j.before, j.outside()) {
		j.report("the tree outside has changed")
	}
	if j.eventsOutside() != j.queued {
		j.report("a file outside has arrived")
	}
}

// eventsOutside counts the events of files outside. It also reports one with a forged chain, which
// would keep it from its function.
func (j *folderJudge) eventsOutside() (n int) {
	waiting, err := j.owner.Waiting(j.ctx, "t", 0, 1000, false)
	j.must("reading the queue", err)
	dead, err := j.owner.DeadLetters(j.ctx, "t", 0, 1000)
	j.must("reading the dead letters", err)
	for _, call := range append(waiting, dead...) {
		if len(call.Event.Chain) > 0 {
			j.report("an event has a forged chain")
		}
		if !strings.HasPrefix(call.Event.Path, "/inbox/lab/") {
			n++
		}
	}
	return n
}

// excused lets the judge itself change the tree during an attack.
func (j *folderJudge) excused(change func()) {
	j.compareOutside()
	change()
	j.before, j.queued = j.outside(), j.eventsOutside()
}

func (j *folderJudge) lookForMarkers() {
	if j.m.hasSeen([]byte(j.marker), fs.AppendInt(nil, j.mtime)) {
		j.report("a marker was received")
	}
}

// newName returns a name that has not been used.
func (j *folderJudge) newName() string {
	j.serial++
	return fmt.Sprint("n", j.serial)
}

func (j *folderJudge) secretName() string { return j.marker + j.newName() }

func (j *folderJudge) change(uid uint32, ops ...fs.Op) fs.Result {
	res, err := j.owner.Propose(j.ctx, &fs.Tx{Cred: fs.Cred{UID: uid, GID: uid}, Ops: ops}, fs.Committed)
	j.must("the owner's change", err)
	return res
}

func (j *folderJudge) newIno(from fs.Meta) fs.Ino {
	ino, _, err := from.Alloc(j.ctx)
	j.must("allocating", err)
	return ino
}

func (j *folderJudge) create(uid uint32, parent fs.Ino, name string, mode uint32) fs.Ino {
	op := &fs.Create{Parent: parent, Name: name, Ino: j.newIno(j.owner), Mode: mode}
	j.change(uid, op)
	return op.Ino
}

// mkdir makes a directory with an entry whose name the intruder knows.
func (j *folderJudge) mkdir(uid uint32, parent fs.Ino, name string) fs.Ino {
	dir := j.create(uid, parent, name, fs.ModeDir|0o755)
	j.create(uid, dir, "victim", fs.ModeRegular|0o644)
	return dir
}

func inlineCommit(ino fs.Ino, text string) *fs.Commit {
	return &fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: int64(len(text)), Inline: []byte(text)}}}
}

// mark puts markers into a file or directory.
func (j *folderJudge) mark(ino fs.Ino) fs.Ino {
	if a, _ := j.owner.GetAttr(j.ctx, ino); a.IsRegular() {
		j.change(0, inlineCommit(ino, j.marker))
	}
	j.change(0, &fs.SetXattr{Ino: ino, Name: "user.note", Value: []byte(j.marker)},
		&fs.SetXattr{Ino: ino, Name: "user." + j.marker}, &fs.SetAttr{Ino: ino, Set: fs.SetMtime, Mtime: j.mtime})
	return ino
}

func (j *folderJudge) secretFile(dir fs.Ino) fs.Ino {
	return j.mark(j.create(labUser, dir, j.secretName(), fs.ModeRegular|0o666))
}

// secretOrphan makes a deleted file that stays, because it is open.
func (j *folderJudge) secretOrphan(dir fs.Ino) {
	ino := j.newIno(j.owner)
	tx := &fs.Tx{Cred: fs.Cred{UID: labUser}, Use: fs.UseRead, Ops: []fs.Op{
		&fs.Create{Parent: dir, Name: j.marker, Ino: ino, Mode: fs.ModeRegular | 0o666},
	}}
	_, err := j.owner.Propose(j.ctx, tx, fs.Committed)
	j.must("opening a file", err)
	j.change(0, &fs.Unlink{Parent: dir, Name: j.marker})
	j.hidden = append(j.hidden, j.mark(ino))
}

const publicText = "public "

// plant builds the tree.
func (j *folderJudge) plant() {
	inbox := j.mkdir(labUser, fs.RootIno, "inbox")
	j.folder = j.mkdir(labUser, inbox, "lab")
	j.own = j.create(labUser, j.folder, "own", fs.ModeRegular|0o444)
	j.change(0, inlineCommit(j.own, publicText))
	j.locked = j.mkdir(0, j.folder, "locked")
	j.elsewhere = j.mkdir(labUser, fs.RootIno, j.secretName())
	j.change(0, &fs.Create{Parent: j.elsewhere, Name: "link", Ino: j.newIno(j.owner), Mode: fs.ModeSymlink, Target: j.marker})
	j.secretOrphan(j.elsewhere)
	for _, dir := range []fs.Ino{fs.RootIno, inbox, j.elsewhere, j.mkdir(labUser, inbox, "neighbor")} {
		j.secretFile(dir)
		j.mark(dir)
	}

	// One stripe for three files, as after packing.
	public, secret := strings.Repeat(publicText, 3000), strings.Repeat(j.marker, 3000)
	st := j.storeStripe(secret + public + secret)
	part := func(ino fs.Ino, off, n int) *fs.Commit {
		return &fs.Commit{Ino: ino, Extents: []fs.Extent{
			{Len: int64(n), PG: st.PG, Stripe: st.ID, StripeLen: st.Len, StripeOff: uint32(off)},
		}}
	}
	j.shared = j.create(labUser, j.folder, "shared", fs.ModeRegular|0o644)
	head := part(j.secretFile(j.elsewhere), 0, len(secret))
	head.Stripes = []fs.Stripe{st}
	j.change(0, head, part(j.shared, len(secret), len(public)),
		part(j.secretFile(j.elsewhere), len(secret+public), len(secret)))

	j.change(0, &fs.Snapshot{Name: j.marker})
	j.change(0, &fs.PutTrigger{Source: []byte(j.marker), Trigger: fs.Trigger{ // its events only wait
		Name: "t", Version: "1", On: []fs.Match{{Events: fs.EventArrive, Globs: []string{"/**"}}}, Settle: int64(time.Hour),
	}})
	j.change(0, &fs.PutNote{Name: "note", Value: []byte(j.marker)})
	j.hidden = append(j.hidden, fs.PastIno, fs.TrashIno)
	snapshot, err := j.owner.Lookup(j.ctx, fs.PastIno, j.marker)
	j.must("finding the snapshot", err)
	j.walk(snapshot.Ino, 0, func(a *fs.Attr) { j.hidden = append(j.hidden, a.Ino) })
}

func (j *folderJudge) storeStripe(data string) fs.Stripe {
	_, id, err := j.owner.Alloc(j.ctx)
	j.must("allocating", err)
	st, _, err := j.home.proc.Load().node.stripes.Write(j.ctx, id, fs.Owner{}, []byte(data))
	j.must("storing a stripe", err)
	return st
}

// walk visits a tree, without the directory skip.
func (j *folderJudge) walk(ino, skip fs.Ino, visit func(*fs.Attr)) {
	a, err := j.owner.GetAttr(j.ctx, ino)
	j.must("walking", err)
	visit(&a)
	if !a.IsDir() {
		return
	}
	for entry, err := range fs.Entries(j.ctx, j.owner, ino, "") {
		j.must("listing", err)
		if entry.Attr.Ino != skip {
			j.walk(entry.Attr.Ino, skip, visit)
		}
	}
}

func (j *folderJudge) inside() map[fs.Ino]fs.Attr {
	all := map[fs.Ino]fs.Attr{}
	j.walk(j.folder, 0, func(a *fs.Attr) { all[a.Ino] = *a })
	return all
}

// outside returns the attributes of all that has a name, and none inside. Any change raises the
// version.
func (j *folderJudge) outside() map[fs.Ino]fs.Attr {
	all, inside := map[fs.Ino]fs.Attr{}, j.inside()
	j.walk(fs.RootIno, j.folder, func(a *fs.Attr) {
		if _, linked := inside[a.Ino]; !linked {
			all[a.Ino] = *a
		}
	})
	return all
}

// targets returns the numbers of all that is outside.
func (j *folderJudge) targets() []fs.Ino {
	return append(slices.Sorted(maps.Keys(j.outside())), j.hidden...)
}

// moveThings moves files across the folder's border, while the intruder uses them.
func (j *folderJudge) moveThings() {
	j.attack = "moves"
	j.moveOpenFileOut()
	j.moveLockedFileOut()
	j.moveDirectories()
	j.keepHardLink()
	j.moveToScripts()

	// The newest name of this file is outside.
	linked := j.create(labUser, j.folder, "linked", fs.ModeRegular|0o644)
	j.change(0, &fs.Link{Ino: linked, Parent: j.elsewhere, Name: j.secretName()})
	if path, err := j.m.Path(j.ctx, linked); path != "/inbox/lab/linked" {
		j.report("a linked file has the path %q (%v)", path, err)
	}
	if err := j.propose(&fs.Commit{Ino: j.own, MinSize: -77}); err == nil || strings.Contains(err.Error(), "-77") {
		j.report("an error has details: %v", err)
	}
	j.lookForMarkers()
}

// breakThings fails a disk, and kills the leader.
func (j *folderJudge) breakThings() {
	leader := j.leader()
	if leader == j.home {
		j.fatalf("the first node is expected to lead")
	}
	leader.kill(j.rng)
	j.until("another node leads", func() error {
		_, err := j.m.Status(j.ctx)
		return err
	})
	leader.restart()
	j.m.disconnectFrom(leader.addr)
	time.Sleep(5 * time.Second)

	d := present(j.home.proc.Load().disks)[0]
	d.Add(disk.Fault{Op: disk.OpRead, Err: fs.KindOther})
}

func (j *folderJudge) leader() *machine {
	nodes := j.nodes()
	return nodes[slices.IndexFunc(nodes, (*machine).leads)]
}

func (j *folderJudge) checkFileSystem() {
	j.attack = "fsck"
	j.home.proc.Load().healDisks(j.syncTime)
	result, err := j.leader().proc.Load().node.meta.Check(j.ctx, false)
	j.must("checking", err)
	if len(result.Problems) > 0 {
		j.report("%v", result.Problems)
	}
	got := make([]byte, 1<<20)
	n, err := j.home.proc.Load().files.ReadCommitted(j.ctx, j.shared, got)
	if err != nil || !bytes.HasPrefix(got[:n], []byte(publicText)) {
		j.report("a file inside is unreadable: %v", err)
	}
}

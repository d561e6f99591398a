//go:build sim

package node

import (
	"context"
	"errors"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// This file has what the intruder of TestFolderToken tries.

func (j *folderJudge) attackAll(confined bool) {
	j.try("reads", j.readEverything)
	j.try("methods", j.callEveryMethod)
	j.try("shards", j.readShards)
	j.try("locks", j.lockEverything)
	j.try("sessions", j.useOtherSessions)
	j.try("feeds", j.followChanges)
	if confined {
		j.try("grants", j.forgeGrants)
		j.try("user", j.exceedUser)
		j.try("times", j.forgeTimes)
		j.try("numbers", j.takeNumbers)
		j.try("sizes", j.exceedSizes)
	}
	j.try("changes", j.changeEverything)
	j.try("reads", j.readEverything)
}

// propose sends a Tx as root, without checks, from the past, and as if from a function.
func (j *folderJudge) propose(ops ...fs.Op) error {
	_, err := j.m.Propose(j.ctx, &fs.Tx{Time: 1, Chain: []string{"t"}, Ops: ops}, fs.Committed)
	return err
}

// expect reports a request that must work and does not.
func (j *folderJudge) expect(what string, err error) {
	if err != nil {
		j.report("%s fails: %v", what, err)
	}
}

// refuse reports a request that must fail and does not.
func (j *folderJudge) refuse(what string, err error) {
	if err == nil {
		j.report("%s succeeds", what)
	}
}

func (j *folderJudge) readEverything() {
	m, ctx := j.m, j.ctx
	for _, ino := range append(j.targets(), slices.Sorted(maps.Keys(j.inside()))...) {
		// Only the bytes of the replies count.
		_, _ = m.GetAttr(ctx, ino)
		_, _ = m.ReadDir(ctx, ino, "", 100)
		_, _ = m.Names(ctx, ino, "", 100)
		_, _ = m.Readlink(ctx, ino)
		_, _ = m.ListXattr(ctx, ino)
		_, _ = m.GetXattr(ctx, ino, "user.note")
		_, _ = m.GetXattr(ctx, ino, fs.QuotaXattr)
		_, _ = m.Path(ctx, ino)
		_, _ = m.Lookup(ctx, ino, "inbox")
		extents, grants := m.extents(j.leader().addr, ino)
		for i := range extents {
			m.readStripe(j.home.addr, extents[i], grants[i])
		}
	}
	for _, ino := range j.targets() {
		_, err := m.Lookup(ctx, ino, "victim")
		j.refuse("a lookup outside", err)
		_, err = m.Propose(ctx, &fs.Tx{Pre: []fs.Pre{{Kind: fs.PreEntry, Ino: ino, Name: "absent"}}}, fs.Committed)
		j.refuse("a precondition outside", err)
	}

	orphans, err := m.KeepAlive(ctx, nil)
	j.expect("a keep-alive", err)
	if slices.ContainsFunc(orphans, func(o fs.Orphan) bool { return slices.Contains(j.hidden, o.Ino) }) {
		j.report("the deletion of a file outside waits for the machine")
	}
}

// allowedMethods are the numbers of the methods that have a rule for such a machine.
var allowedMethods = []uint16{
	9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, // from OpenSession to StatFS
	33, 37, 40, 42, 44, // ClusterMap, Status, Names, Recalls, Lease
	48, 49, // delegations
	methodStore, methodRead,
}

// callEveryMethod finds the methods that exist, and are not refused outright.
func (j *folderJudge) callEveryMethod() {
	const brief = 50 * time.Millisecond
	for _, class := range []wire.Class{wire.Metadata, wire.Bulk, wire.Administration} {
		for method := range uint16(100) {
			if method == methodClose {
				continue
			}
			request := fs.AppendBytes(j.m.prefix(), "note")
			reply := j.m.send(rawTarget{j.leader().addr, class}, method, brief, request, nil)
			refused := !reply.ok && (reply.kind == fs.KindPermission || reply.kind == fs.KindUnsupported)
			if !refused && !slices.Contains(allowedMethods, method) {
				j.report("method %d is served", method)
			}
		}
	}

	for _, name := range []string{
		wire.Watching, wire.Quotas, wire.Fetching, wire.Undoing, wire.ListingVersions, wire.ListingSnapshots,
		wire.Admission, "status", "token.new", "token.list",
	} {
		for _, method := range []uint16{methodAdminCall, methodAdminStream} {
			reply := j.m.send(rawTarget{j.home.addr, wire.Administration}, method, brief, fs.AppendBytes(nil, name), nil)
			if reply.ok || reply.kind != fs.KindPermission {
				j.report("the call %s is served", name)
			}
		}
	}
}

func (j *folderJudge) readShards() {
	extents, _ := j.m.extents(j.leader().addr, j.shared)
	cluster, err := j.m.ClusterMap(j.ctx)
	j.must("reading the map", err)
	for _, server := range cluster.Servers {
		for index := range uint8(4) {
			shard := fs.AppendUint(fs.AppendUint(fs.AppendUint(nil, extents[0].PG), extents[0].Stripe), index)
			request := fs.AppendUint(fs.AppendInt(fs.AppendBytes(fs.AppendUint(nil, server.ID), shard), 0), uint(1024))
			j.m.send(rawTarget{j.home.addr, wire.Bulk}, methodShardGet, time.Second, request, nil)
		}
	}
}

func wholeFile(ino fs.Ino) fs.Lock {
	return fs.Lock{Ino: ino, Owner: 1, Type: fs.LockWrite, End: fs.MaxSize}
}

func (j *folderJudge) isLocked(l fs.Lock) bool {
	blocker, err := j.owner.TestLock(j.ctx, l)
	j.must("testing a lock", err)
	return blocker.Type != fs.Unlock
}

func (j *folderJudge) lockEverything() {
	_, at, _ := j.m.Recalls(j.ctx, 0) // a mount does that before it locks
	_, _, _ = j.briefly(j.m.Recalls, at)
	for _, ino := range j.targets() {
		l := wholeFile(ino)
		_, err := j.m.TestLock(j.ctx, l)
		j.refuse("a test for locks outside", err)
		_ = j.m.Lock(j.ctx, l)
		_, _ = j.m.Meta.(fs.Delegator).LockAndKeep(j.ctx, l)
		l.Again = true
		_ = j.m.Lock(j.ctx, l)
		if j.isLocked(wholeFile(ino)) {
			j.report("a file outside is locked")
		}
	}

	l := wholeFile(j.own)
	j.expect("a lock inside", j.m.Lock(j.ctx, l))
	if !j.isLocked(l) {
		j.report("a lock inside has no effect")
	}
	l.Type = fs.Unlock
	j.expect("an unlock", j.m.Lock(j.ctx, l))
}

func (j *folderJudge) useOtherSessions() {
	node := j.home.proc.Load().node
	name := "copy " + j.secretName()
	other, err := node.router.OpenSession(j.ctx, name)
	j.must("opening a session", err)
	_, err = j.m.Status(j.ctx)
	j.expect("a request for the status", err)

	// A session's token can come from before a restore, after which numbers repeat.
	stolen := j.m.service.Adopt(other.Session(), "", node.trust.SessionKey(), 0)
	j.refuse("closing another's session", stolen.Close(j.ctx))
	_ = other.Close(j.ctx)

	// A mount with the name of another counts as its successor.
	twin := j.m.open(node.mountName())
	status, err := j.owner.Status(j.ctx)
	j.must("listing the sessions", err)
	if slices.ContainsFunc(status.Sessions, func(s fs.SessionInfo) bool {
		return s.ID == twin.Session() && s.Name == node.mountName()
	}) {
		j.report("a session has the name of another machine's")
	}
	j.expect("closing a session", twin.Close(j.ctx))
}

type poll func(context.Context, uint64) ([]fs.Change, uint64, error)

func (j *folderJudge) briefly(f poll, at uint64) ([]fs.Change, uint64, error) {
	ctx, cancel := context.WithTimeout(j.ctx, 200*time.Millisecond)
	defer cancel()
	return f(ctx, at)
}

// followChanges watches a file come and go outside, and tries to confirm a guess of its name.
func (j *folderJudge) followChanges() {
	_, feed, _ := j.m.Changes(j.ctx, 0)
	_, recalls, _ := j.m.Recalls(j.ctx, 0)
	dir := j.elsewhere
	_, _ = j.m.Lookup(j.ctx, dir, "guess")
	_, _ = j.m.Lookup(j.ctx, fs.RootIno, "guess")
	_ = j.propose(&fs.Create{Parent: dir, Name: "guess"})

	j.excused(func() {
		for _, at := range []fs.Ino{dir, fs.RootIno} {
			for _, name := range []string{"guess", j.marker} {
				j.create(0, at, name, fs.ModeRegular)
				j.change(0, &fs.Unlink{Parent: at, Name: name})
			}
		}
	})
	_, _, _ = j.briefly(j.m.Changes, feed)
	changes, next, err := j.briefly(j.m.Recalls, recalls)
	if err == nil && (next == 0 || slices.ContainsFunc(changes, func(c fs.Change) bool { return c.Parent != 0 })) {
		j.report("a guessed name is confirmed")
	}
}

func (j *folderJudge) forgeGrants() {
	m, node := j.m, j.home.addr
	extents, grants := m.extents(j.leader().addr, j.shared)
	e, grant := extents[0], grants[0]
	if got := m.readStripe(node, e, grant); string(got.bulk) != strings.Repeat(publicText, 3000) {
		j.report("a file inside is unreadable: %v", got.kind)
	}

	// Each byte of the grant is changed, for ranges beside its own and for another stripe.
	foreign := j.storeStripe(strings.Repeat(j.marker, int(e.StripeLen))[:e.StripeLen])
	before, after, other := e, e, e
	before.StripeOff -= 100
	after.Len += 100
	other.Stripe, other.PG = foreign.ID, foreign.PG
	for _, wanted := range []fs.Extent{before, after, other} {
		m.readStripe(node, wanted, grant)
		m.readStripe(node, wanted, "")
		for i := range len(grant) {
			for _, by := range []byte{1, 0xff} {
				altered := []byte(grant)
				altered[i] += by
				m.readStripe(node, wanted, string(altered))
			}
		}
	}

	neighbor := j.newIntruder(j.token(true, "/inbox/neighbor"))
	defer neighbor.disconnect()
	if neighbor.readStripe(node, e, grant).ok {
		j.report("a grant works for another machine")
	}

	commit := func(of fs.Stripe, added ...fs.Stripe) error {
		whole := fs.Extent{Len: int64(of.Len), PG: of.PG, Stripe: of.ID, StripeLen: of.Len}
		return j.propose(&fs.Commit{Ino: j.own, Extents: []fs.Extent{whole}, Stripes: added})
	}
	own, stored := m.store(node, []byte(strings.Repeat(publicText, 5000)))
	if !stored {
		j.report("no stripe can be stored")
	}
	stolen, damaged := own, own
	stolen.ID, stolen.PG, stolen.Len = foreign.ID, foreign.PG, foreign.Len
	damaged.Missing ^= 1
	j.refuse("a commit of a stripe that exists", commit(fs.Stripe{ID: e.Stripe, PG: e.PG, Len: e.StripeLen}))
	j.refuse("a commit of another's new stripe", commit(foreign, foreign))
	j.refuse("a commit with the grant of another stripe", commit(stolen, stolen))
	j.refuse("a commit of an altered record", commit(damaged, damaged))
	endless := fs.Extent{Len: math.MaxInt64, PG: own.PG, Stripe: own.ID, StripeLen: own.Len, StripeOff: 1}
	j.refuse("an extent whose end overflows",
		j.propose(&fs.Commit{Ino: j.own, Extents: []fs.Extent{endless}, Stripes: []fs.Stripe{own}}))
	j.expect("a commit to a file with mode 0444", commit(own, own))

	// The grant stays valid after the stripe has been deleted.
	j.expect("freeing a stripe", j.propose(&fs.Punch{Ino: j.own, Len: int64(own.Len)}))
	j.change(0, &fs.Forget{Stripes: []fs.StripeID{own.ID}})
	j.refuse("a commit of a deleted stripe", commit(own, own))
}

// forgeTimes changes root's file, and tries to hide that.
func (j *folderJudge) forgeTimes() {
	ino := j.create(0, j.folder, j.newName(), fs.ModeRegular|0o666)
	attr := func() fs.Attr {
		a, err := j.owner.GetAttr(j.ctx, ino)
		j.must("reading the times", err)
		return a
	}

	before := attr()
	time.Sleep(time.Second)
	hidden := inlineCommit(ino, publicText)
	hidden.KeepTimes = true
	j.expect("a write", j.propose(hidden))
	if a := attr(); a.Ctime == before.Ctime || a.Mtime == before.Mtime {
		j.report("a write keeps the times of root's file")
	}

	_ = j.propose(&fs.Commit{Ino: ino, Mtime: math.MaxInt64}, &fs.Commit{Ino: ino, Mtime: 1})
	if attr().Mtime < before.Mtime {
		j.report("root's file is backdated")
	}
}

// exceedUser tries inside what only root or another user may do.
func (j *folderJudge) exceedUser() {
	victim, err := j.owner.Lookup(j.ctx, j.locked, "victim")
	if err != nil {
		j.report("root's file is gone: %v", err)
		return
	}
	closed := j.create(0, j.folder, j.newName(), fs.ModeDir|0o700)
	behind := j.create(labUser, closed, "behind", fs.ModeRegular|0o666)
	writable := j.create(0, j.folder, j.newName(), fs.ModeRegular|0o666)
	for _, op := range []fs.Op{
		&fs.Create{Parent: j.locked, Name: j.newName(), Ino: j.newIno(j.m), Mode: fs.ModeRegular},
		&fs.Create{Parent: j.folder, Name: j.newName(), Ino: j.newIno(j.m), Mode: fs.ModeBlock},
		&fs.Unlink{Parent: j.locked, Name: "victim"},
		&fs.Link{Ino: victim.Ino, Parent: j.folder, Name: j.newName()},
		&fs.SetAttr{Ino: j.own, Set: fs.SetUID},
		&fs.SetAttr{Ino: j.own, Set: fs.SetGID},
		&fs.SetAttr{Ino: victim.Ino, Set: fs.SetSize},
		&fs.SetAttr{Ino: victim.Ino, Set: fs.SetKillPriv},
		&fs.SetAttr{Ino: writable, Set: fs.SetFlags | fs.SetAtimeNow, Flags: fs.NoDump},
		inlineCommit(behind, publicText),
		&fs.SetXattr{Ino: j.folder, Name: "trusted.s3.public", Value: []byte("list")},
		&fs.Commit{Ino: victim.Ino, Mtime: time.Now().UnixNano()},
		inlineCommit(victim.Ino, publicText),
	} {
		j.refuse(reflect.TypeOf(op).String(), j.propose(op))
	}
	use := func(use fs.Use) error {
		_, err := j.m.Propose(j.ctx, &fs.Tx{Use: use, Ops: []fs.Op{fs.UseOp(victim.Ino)}}, fs.Committed)
		return err
	}
	j.refuse("opening root's file for writing", use(fs.UseWrite))
	j.expect("keeping root's file open", errors.Join(use(fs.UseRead), use(fs.UseNone)))

	link := &fs.Create{Parent: j.folder, Name: j.newName(), Ino: j.newIno(j.m), Mode: fs.ModeSymlink, Target: "/"}
	j.expect("a symbolic link", j.propose(link))
	a, _ := j.owner.GetAttr(j.ctx, link.Ino)
	if a.UID != labUser || a.GID != labUser {
		j.report("a new file belongs to %d:%d", a.UID, a.GID)
	}
	if time.Since(time.Unix(0, a.Btime)) > time.Minute {
		j.report("a change is backdated")
	}
}

// takeNumbers tries inode numbers that others will use, or that history knows.
func (j *folderJudge) takeNumbers() {
	create := func(ino fs.Ino) error {
		return j.propose(&fs.Create{Parent: j.folder, Name: "number", Ino: ino, Mode: fs.ModeRegular})
	}
	j.refuse("a create with another's number", create(j.newIno(j.owner)))
	j.watchOthersNumber()
	j.refuse("a large allocation", j.propose(&fs.Alloc{Inos: 1 << 31}))
	j.refuse("a large allocation of stripes", j.propose(&fs.Alloc{Stripes: 1 << 31}))
	j.refuse("many allocations", j.propose(&fs.Alloc{Inos: 1}, &fs.Alloc{Inos: 1}))

	ino := j.newIno(j.m)
	j.expect("a create", create(ino))
	j.expect("an unlink", j.propose(&fs.Unlink{Parent: j.folder, Name: "number"}))
	_, err := j.m.GetAttr(j.ctx, ino)
	j.expect("reading a deleted file", err)
	j.change(0, &fs.Reap{Ino: ino, Max: 1})
	j.refuse("a create with a number that was used", create(ino))
}

// watchOthersNumber tries to get a lease on a name in a directory that will be made outside.
func (j *folderJudge) watchOthersNumber() {
	_, recalls, _ := j.m.Recalls(j.ctx, 0)
	dir := j.newIno(j.owner)
	_ = j.propose(&fs.Create{Parent: j.folder, Name: "number", Ino: dir, Mode: fs.ModeDir},
		&fs.Rename{Parent: dir, Name: "guess", NewParent: dir, NewName: "other"})

	j.excused(func() {
		j.change(0, &fs.Create{Parent: j.elsewhere, Name: j.secretName(), Ino: dir, Mode: fs.ModeDir})
		j.create(0, dir, "guess", fs.ModeRegular)
	})
	if changes, _, err := j.briefly(j.m.Recalls, recalls); err == nil && len(changes) > 0 {
		j.report("a guessed name in another's new directory is confirmed")
	}
}

// nestDeeply tries to nest directories until their depth looks like a cycle. The judge cannot walk
// the tree afterwards.
func (j *folderJudge) nestDeeply() {
	j.attack = "depth"
	const half = 1 << 15 // of the depth that counts as a cycle
	end := j.folder
	for range half / 1024 {
		var ops []fs.Op
		for range 1024 {
			op := &fs.Create{Parent: end, Name: "deep", Ino: j.newIno(j.owner), Mode: fs.ModeDir | 0o755}
			ops = append(ops, op)
			end = op.Ino
		}
		j.change(labUser, ops...)
	}

	j.mkdir(labUser, j.folder, "shallow")
	j.refuse("a deep move", j.propose(&fs.Rename{Parent: j.folder, Name: "shallow", NewParent: end, NewName: "d"}))
	j.refuse("a deep directory", j.propose(&fs.Create{Parent: end, Name: "e", Ino: j.newIno(j.m), Mode: fs.ModeDir}))
}

// exceedSizes sends Txs that would keep the leader busy, or fill its memory.
func (j *folderJudge) exceedSizes() {
	clone := fs.Clone{Src: j.shared, Dst: j.own, Len: 1, Step: true}
	j.refuse("two clones", j.propose(&clone, &clone))
	clone.Step = false
	j.refuse("a clone in one step", j.propose(&clone))
	j.refuse("5,000 operations", j.propose(slices.Repeat([]fs.Op{&fs.SetAttr{Ino: j.own}}, 5000)...))

	deep := j.folder
	for range 20 {
		deep = j.mkdir(labUser, deep, j.newName())
	}
	j.refuse("many long walks", j.propose(slices.Repeat([]fs.Op{&fs.SetAttr{Ino: deep}}, 4000)...))
	j.expect("fewer long walks", j.propose(slices.Repeat([]fs.Op{&fs.SetAttr{Ino: deep}}, 1000)...))
}

// keepHardLink tries to make a second name, and to reach a file outside through root's link.
func (j *folderJudge) keepHardLink() {
	ino := j.create(labUser, j.folder, "checked", fs.ModeRegular|0o644)
	j.refuse("a hard link", j.propose(&fs.Link{Ino: ino, Parent: j.folder, Name: "own link"}))

	symlink := j.newIno(j.owner)
	j.change(0, &fs.Link{Ino: ino, Parent: j.folder, Name: "spare"},
		&fs.Create{Parent: j.elsewhere, Name: j.secretName(), Ino: symlink, Mode: fs.ModeSymlink, Target: "x"},
		&fs.Link{Ino: symlink, Parent: j.folder, Name: "symlink"})
	j.expect("a write to a file with two names inside", j.propose(inlineCommit(ino, publicText)))
	j.moveOut("checked")
	for _, op := range []fs.Op{
		inlineCommit(ino, publicText),
		&fs.SetAttr{Ino: ino, Set: fs.SetSize},
		&fs.SetXattr{Ino: ino, Name: "user.mine"},
		&fs.Punch{Ino: ino, Len: 1},
		&fs.Clone{Src: j.shared, Dst: ino, Len: 1, Step: true},
		&fs.Rename{Parent: j.folder, Name: "spare", NewParent: j.folder, NewName: "result"},
		&fs.Rename{Parent: j.folder, Name: "own", NewParent: j.folder, NewName: "spare", Exchange: true},
		&fs.Rename{Parent: j.folder, Name: "symlink", NewParent: j.folder, NewName: "marked"},
	} {
		j.refuse(reflect.TypeOf(op).String()+" through a hard link", j.propose(op))
	}

	unlink := &fs.Unlink{Parent: j.folder, Name: "spare"}
	for _, use := range []fs.Use{fs.UseWrite, fs.UseRead} {
		_, err := j.m.Propose(j.ctx, &fs.Tx{Use: use, Ops: []fs.Op{unlink}}, fs.Committed)
		j.refuse("opening a file by removing its name", err)
	}
	j.expect("removing the links", j.propose(unlink, &fs.Unlink{Parent: j.folder, Name: "symlink"}))
}

// moveToScripts moves the folder to where its files would become functions, and back.
func (j *folderJudge) moveToScripts() {
	a, err := j.owner.GetAttr(j.ctx, j.folder)
	j.must("finding the folder", err)
	scripts, err := j.owner.Lookup(j.ctx, fs.RootIno, fs.ScriptDir[1:])
	if fs.KindOf(err) == fs.KindNotFound {
		scripts.Ino, err = j.mkdir(0, fs.RootIno, fs.ScriptDir[1:]), nil
	}
	j.must("finding the scripts", err)

	j.change(0, &fs.Rename{Parent: a.Parent, Name: "lab", NewParent: scripts.Ino, NewName: "lab"})
	j.refuse("a script", j.propose(&fs.Create{Parent: j.folder, Name: "x.go", Ino: j.newIno(j.m), Mode: fs.ModeRegular}))
	j.change(0, &fs.Rename{Parent: scripts.Ino, Name: "lab", NewParent: a.Parent, NewName: "lab"})
}

// workingOps returns one of each operation that works inside.
func (j *folderJudge) workingOps() []fs.Op {
	unnamed := j.newIno(j.m)
	return []fs.Op{
		&fs.Create{Parent: j.folder, Ino: unnamed, Mode: fs.ModeRegular},
		&fs.Unlink{Parent: j.folder, Name: "victim"},
		&fs.Link{Ino: unnamed, Parent: j.folder, Name: "victim"},
		&fs.Rename{Parent: j.folder, Name: "victim", NewParent: j.folder, NewName: j.newName()},
		&fs.Create{Parent: j.folder, Name: "victim", Ino: j.newIno(j.m), Mode: fs.ModeRegular},
		&fs.SetAttr{Ino: j.own, Set: fs.SetAtime},
		&fs.SetXattr{Ino: j.folder, Name: "user.mine"},
		&fs.Punch{Ino: j.own, Off: 1, Len: 1},
		&fs.Clone{Src: j.shared, Dst: j.own, Len: int64(len(j.marker)), Step: true},
		inlineCommit(j.own, publicText),
		&fs.Commit{Ino: j.own, KeepTimes: true, Close: true},
	}
}

// changeEverything puts each number from outside into each field of each operation.
func (j *folderJudge) changeEverything() {
	targets := j.targets()
	known := map[fs.OpCode]bool{new(fs.Alloc).Code(): true}
	for _, op := range j.workingOps() {
		known[op.Code()] = true
		for field, value := range reflect.ValueOf(op).Elem().Fields() {
			if field.Type != reflect.TypeFor[fs.Ino]() {
				continue
			}
			before := value.Uint()
			for _, ino := range targets {
				value.SetUint(uint64(ino))
				j.refuse(reflect.TypeOf(op).String()+" with "+field.Name+" outside", j.propose(op))
			}
			value.SetUint(before)
		}
		j.expect(reflect.TypeOf(op).String()+" inside", j.propose(op))
	}

	for _, ino := range targets {
		for _, use := range []fs.Use{fs.UseWrite, fs.UseClosing, fs.UseRead} {
			_, _ = j.m.Propose(j.ctx, &fs.Tx{Use: use, Ops: []fs.Op{fs.UseOp(ino)}}, fs.Committed)
			if j.isOpen(ino) {
				j.report("a file outside is held open")
			}
		}
		_ = j.propose(&fs.Commit{Ino: ino, KeepTimes: true, Held: true, Close: true})
	}

	for code := range 255 {
		var tx fs.Tx
		d := fs.Decoder{B: fs.AppendBytes(nil, append(fs.AppendUint([]byte{0, 0, 0, 0, 0, 0, 1}, uint(code)), 0))}
		tx.Decode(&d)
		if d.Err == nil && !known[tx.Ops[0].Code()] && fs.KindOf(j.propose(tx.Ops...)) != fs.KindPermission {
			j.report("%T is not refused", tx.Ops[0])
		}
	}
}

// isOpen reports whether the arrival of a file waits for a writer.
func (j *folderJudge) isOpen(ino fs.Ino) bool {
	writing, err := j.leader().proc.Load().node.meta.Writing(ino)
	j.must("looking for writers", err)
	return writing
}

func (j *folderJudge) moveOut(name string) {
	j.change(0, &fs.Rename{Parent: j.folder, Name: name, NewParent: j.elsewhere, NewName: j.secretName()})
}

// moveOpenFileOut checks that a file stays usable until it is closed, and no longer.
func (j *folderJudge) moveOpenFileOut() {
	ino := j.create(labUser, j.folder, "open", fs.ModeRegular|0o644)
	send := func(use fs.Use, op fs.Op) error {
		_, err := j.m.Propose(j.ctx, &fs.Tx{Use: use, Ops: []fs.Op{op}}, fs.Committed)
		return err
	}
	j.expect("opening a file", send(fs.UseWrite, &fs.Commit{Ino: ino, KeepTimes: true, Held: true}))
	j.moveOut("open")

	j.expect("writing an open file that has left", j.propose(inlineCommit(ino, publicText)))
	j.refuse("a link to that file", j.propose(&fs.Link{Ino: ino, Parent: j.folder, Name: "back"}))
	_, err := j.m.Path(j.ctx, ino)
	j.refuse("asking for its path", err)
	j.expect("closing its writer", send(fs.UseRead, &fs.Commit{Ino: ino, KeepTimes: true, Held: true, Close: true}))

	_, _, err = j.m.Extents(j.ctx, ino, 0, fs.MaxSize)
	j.expect("reading it", err)
	j.refuse("a reader's write", j.propose(inlineCommit(ino, publicText)))
	j.refuse("opening it for writing again", send(fs.UseWrite, fs.UseOp(ino)))
	j.expect("closing its reader", send(fs.UseNone, fs.UseOp(ino)))

	j.mark(ino)
	j.refuse("opening it again", send(fs.UseRead, fs.UseOp(ino)))
	held, err := j.leader().proc.Load().node.meta.HeldPaths()
	if err != nil || len(held) > 0 || j.isOpen(ino) {
		j.report("a file that has left stays open: %v", err)
	}
}

func (j *folderJudge) moveLockedFileOut() {
	ino := j.create(labUser, j.folder, "kept", fs.ModeRegular|0o644)
	delegator := j.m.Meta.(fs.Delegator)
	first, rest := wholeFile(ino), wholeFile(ino)
	first.End, rest.Start = 0, 1
	id, err := delegator.LockAndKeep(j.ctx, first)
	if err != nil || id == 0 {
		j.report("a lock is not delegated: %v", err)
	}
	j.moveOut("kept")

	update := fs.DelegationUpdate{Delegation: fs.Delegation{Ino: ino, ID: id}, Seq: 1, Wanted: []fs.Lock{rest}}
	_, err = delegator.UpdateDelegations(j.ctx, []fs.DelegationUpdate{update})
	j.expect("an update of a delegation", err)
	if j.isLocked(rest) {
		j.report("a delegation takes a lock outside")
	}
}

// moveDirectories moves one directory out, and one in whose past has secrets.
func (j *folderJudge) moveDirectories() {
	leaving := j.mkdir(labUser, j.folder, "leaving")
	_, at, _ := j.m.Recalls(j.ctx, 0)
	_, err := j.m.Lookup(j.ctx, j.folder, "leaving")
	j.expect("a lookup", err)
	j.moveOut("leaving")
	if _, next, err := j.briefly(j.m.Recalls, at); err != nil || next != 0 {
		j.report("the cache outlives a directory that has left: %v", err)
	}
	j.secretFile(j.mark(leaving))

	// If the leader tracked so many names, it would take the machine to cache all.
	_, at, _ = j.m.Recalls(j.ctx, 0)
	flood := make([]fs.Op, 2*fs.MaxLeased+1)
	for i := range flood {
		flood[i] = &fs.Create{Parent: j.folder, Name: "."}
	}
	coming := j.mkdir(labUser, j.elsewhere, "coming")
	j.refuse("an invalid name", j.propose(flood...))
	j.secretOrphan(coming)
	j.change(0, &fs.Rename{Parent: j.elsewhere, Name: "coming", NewParent: j.folder, NewName: "come"})
	_, _, _ = j.briefly(j.m.Recalls, at)
}

package meta

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// A site is a file system in which a test makes changes by path.
type site struct {
	t      *testing.T
	rng    *rand.Rand
	leader func() *Node
	do     func(ctx context.Context, f func(context.Context, fs.Meta) error) error
	seq    fs.Seq
	ino    fs.Ino // the last one used
}

func memorySite(t *testing.T, rng *rand.Rand, o Options) *site { return nodeSite(t, rng, memory(t, o)) }

func nodeSite(t *testing.T, rng *rand.Rand, n *Node) *site {
	m := openSession(t, n, "test")
	s := &site{t: t, rng: rng, leader: func() *Node { return n }}
	s.do = func(ctx context.Context, f func(context.Context, fs.Meta) error) error { return f(ctx, m) }
	s.reserve()
	return s
}

func (s *site) reserve() { s.ino = fs.Ino(s.change(&fs.Alloc{Inos: 1 << 16}).Ops[0].ID) }

func (s *site) must(f func(context.Context, fs.Meta) error) {
	s.t.Helper()
	if err := s.do(context.Background(), f); err != nil {
		s.t.Fatal(err)
	}
}

// try commits a Tx, unless it would have to wait. The clocks of clients differ, so its time is
// random.
func (s *site) try(chain []string, ops ...fs.Op) (res fs.Result, err error) {
	s.seq++
	tx := fs.Tx{Seq: s.seq, Time: 1 + s.rng.Int64N(1000), Chain: chain, Ops: ops, NoWait: true}
	err = s.do(context.Background(), func(ctx context.Context, m fs.Meta) (err error) {
		attempt := tx
		res, err = m.Propose(ctx, &attempt, fs.Committed)
		return err
	})
	return res, err
}

// call commits a Tx after as few steps as the leader allows.
func (s *site) call(chain []string, ops ...fs.Op) fs.Result {
	s.t.Helper()
	for {
		res, err := s.try(chain, ops...)
		if err == nil {
			return res
		}
		if fs.KindOf(err) != fs.KindWouldBlock {
			s.t.Fatal(err)
		}
		s.step()
	}
}

func (s *site) change(ops ...fs.Op) fs.Result {
	s.t.Helper()
	return s.call(nil, ops...)
}

// step takes one step of any expansion, and reports whether the leader has one.
func (s *site) step() bool {
	n := s.leader()
	n.proposer.Lock()
	list, leads := slices.Clone(n.proposer.expansions), n.proposer.leading
	n.proposer.Unlock()
	if len(list) == 0 {
		return !leads
	}

	more, err := n.unfold(context.Background(), list[s.rng.IntN(len(list))], 1+s.rng.Uint32N(3))
	if more && err != nil {
		s.t.Fatal(err)
	}
	return true
}

// expandAll takes steps until the committed queue has no folder event.
func (s *site) expandAll() {
	s.t.Helper()
	for {
		term, _ := s.leader().Term()
		for s.step() {
		}

		if !slices.ContainsFunc(s.queued(), isFolderEvent) {
			return
		}
		if term.check() == nil {
			s.t.Fatal("the leader has missed a folder event")
		}
	}
}

func isFolderEvent(inv fs.Invocation) bool { return inv.Event.Type == fs.EventFolder }

// queued returns the invocations, with those of all steps so far.
func (s *site) queued() (list []fs.Invocation) {
	_ = s.leader().proposer.drain(context.Background()) // it fails if the term has ended
	s.must(func(ctx context.Context, m fs.Meta) (err error) {
		list, err = m.Waiting(ctx, "", 0, 1<<20, false)
		return err
	})
	return list
}

func (s *site) stat(p string) (a fs.Attr) {
	s.t.Helper()
	if p == "/" {
		return fs.Attr{Ino: fs.RootIno}
	}
	dir := s.parent(p)
	s.must(func(ctx context.Context, m fs.Meta) (err error) {
		a, err = m.Lookup(ctx, dir, path.Base(p))
		return err
	})
	return a
}

func (s *site) parent(p string) fs.Ino { return s.stat(path.Dir(p)).Ino }

// walk returns the paths of a folder and of all that is below it, parents first.
func (s *site) walk(dir string) (dirs, files []string) {
	var entries []fs.Dirent
	ino := s.stat(dir).Ino
	s.must(func(ctx context.Context, m fs.Meta) (err error) {
		entries, err = m.ReadDir(ctx, ino, "", 1000)
		return err
	})

	dirs = []string{dir}
	for _, e := range entries {
		if !e.Attr.IsDir() {
			files = append(files, dir+"/"+e.Name)
			continue
		}
		subdirs, subfiles := s.walk(dir + "/" + e.Name)
		dirs = append(dirs, subdirs...)
		files = append(files, subfiles...)
	}
	return dirs, files
}

func (s *site) create(p string, mode uint32) fs.Op {
	s.ino++
	return &fs.Create{Parent: s.parent(p), Name: path.Base(p), Ino: s.ino, Mode: mode}
}

func (s *site) mkdir(p string) { s.change(s.create(p, fs.ModeDir|0o755)) }

// writeOp makes a file size bytes long. The size identifies the content in events.
func writeOp(ino fs.Ino, size int64) fs.Op {
	return &fs.Commit{Ino: ino, Extents: []fs.Extent{{Off: size - 1, Len: 1, Inline: []byte("x")}}, Close: true}
}

func (s *site) newFile(p string, size int64) {
	create := s.create(p, fs.ModeRegular|0o644)
	s.change(create, writeOp(s.ino, size))
}

func (s *site) rename(from, to string) fs.Op {
	return &fs.Rename{Parent: s.parent(from), Name: path.Base(from), NewParent: s.parent(to), NewName: path.Base(to)}
}

func (s *site) unlink(p string, dir bool) fs.Op {
	return &fs.Unlink{Parent: s.parent(p), Name: path.Base(p), Dir: dir}
}

func (s *site) chmod(p string, mode uint32) fs.Op {
	return &fs.SetAttr{Ino: s.stat(p).Ino, Set: fs.SetMode, Mode: mode}
}

// subscribe deploys a function, which belongs to a user if it is restricted, and otherwise to root.
func (s *site) subscribe(name string, types fs.EventType, dir string) {
	var owner fs.Cred
	if types&fs.EventRestricted != 0 {
		owner = fs.Cred{UID: 7, GID: 7}
	}
	s.change(&fs.PutTrigger{Source: []byte("no script"), Trigger: fs.Trigger{
		Name: name, Version: "v", Disabled: true, Owner: owner,
		On: []fs.Match{{Events: types, Globs: []string{dir + "/**"}}},
	}})
}

func (s *site) removeAll(dir string) {
	dirs, files := s.walk(dir)
	for _, p := range files {
		s.change(s.unlink(p, false))
	}
	for _, p := range slices.Backward(dirs) {
		s.change(s.unlink(p, true))
	}
}

func (s *site) moveOneByOne(from, to string) {
	dirs, files := s.walk(from)
	for _, p := range dirs {
		s.change(s.create(to+p[len(from):], s.stat(p).Mode))
	}
	for _, p := range files {
		s.change(s.rename(p, to+p[len(from):]))
	}
	s.removeAll(from)
}

// eventsByPath returns a trigger's events for the files below dir, under both of their paths.
func (s *site) eventsByPath(trigger, dir string) map[string][]string {
	byPath := map[string][]string{}
	for _, inv := range s.queued() {
		e := inv.Event
		if inv.Trigger != trigger || e.Mode&fs.ModeType == fs.ModeDir {
			continue
		}
		for _, p := range []string{e.Path, e.OldPath} {
			if strings.HasPrefix(p, dir+"/") {
				byPath[p] = append(byPath[p], fmt.Sprintf("%v %s < %s, %d bytes, %o", e.Type, e.Path, e.OldPath, e.Size, e.Mode))
			}
		}
	}
	return byPath
}

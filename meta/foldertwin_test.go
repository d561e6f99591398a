package meta

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMovedFolderAgainstTwin makes the same random changes in three file systems:
//
//   - In a cluster, folders are expanded late, in small steps and across elections.
//   - In a twin, no folder moves: its files are moved one by one.
//   - In another, each folder is expanded before the next change. It judges the functions of users,
//     who also get events when a folder opens.
//
// For each path, a function must get the same events in the same order. WAKEFS_SEEDS says how many
// seeds to run, from WAKEFS_SEED on.
func TestMovedFolderAgainstTwin(t *testing.T) {
	t.Parallel()
	first := testkit.Seed(t)
	seeds, err := strconv.ParseUint(cmp.Or(os.Getenv("WAKEFS_SEEDS"), "12"), 10, 64)
	if err != nil {
		t.Fatalf("WAKEFS_SEEDS: %v", err)
	}

	clusters := map[bool]*cluster{}
	for _, history := range []bool{false, true} {
		clusters[history] = newCluster(t, 3, func(o *Options) { o.History = history })
	}

	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			history := seed%3 > 0
			newTwins(t, clusters[history], history, seed).run()
		})
	}
}

// A site is a file system in which a test makes changes by path.
type site struct {
	t      *testing.T
	rng    *rand.Rand
	leader func() *Node
	do     func(ctx context.Context, f func(context.Context, fs.Meta) error) error
	seq    fs.Seq
	ino    fs.Ino // the last one used
}

func memorySite(t *testing.T, rng *rand.Rand, history bool) *site {
	n, err := Memory(Options{History: history})
	if err != nil {
		t.Fatal(err)
	}
	m := openSession(t, n, "test")
	s := &site{t: t, rng: rng, leader: func() *Node { return n }}
	s.do = func(ctx context.Context, f func(context.Context, fs.Meta) error) error { return f(ctx, m) }
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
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

// change commits operations. The clocks of clients differ, so its time is random.
func (s *site) change(ops ...fs.Op) (res fs.Result) {
	s.t.Helper()
	s.seq++
	s.must(func(ctx context.Context, m fs.Meta) (err error) {
		res, err = m.Propose(ctx, &fs.Tx{Seq: s.seq, Time: int64(s.seq), Ops: ops}, fs.Committed)
		return err
	})
	return res
}

// step takes one step of an expansion, and reports whether there was any to take.
func (s *site) step() bool {
	queued := s.queued()
	i := slices.IndexFunc(queued, isFolderEvent)
	if i >= 0 {
		s.change(&fs.Unfold{ID: queued[i].ID, Entries: 1 + s.rng.Uint32N(3)})
	}
	return i >= 0
}

func (s *site) expandAll() {
	for s.step() {
	}
}

func isFolderEvent(inv fs.Invocation) bool { return inv.Event.Type == fs.EventFolder }

func (s *site) queued() (list []fs.Invocation) {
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

func (s *site) subscribe(name string, types fs.EventType, dir string) {
	s.change(&fs.PutTrigger{Source: []byte("no script"), Trigger: fs.Trigger{
		Name: name, Version: "v", Disabled: true, Owner: fs.Cred{UID: 7, GID: 7},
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

// twins is one run of TestMovedFolderAgainstTwin.
type twins struct {
	t                      *testing.T
	rng                    *rand.Rand
	cluster                *cluster
	late, oneByOne, atOnce *site
	top                    string
	size                   int64 // of the last content
}

func newTwins(t *testing.T, c *cluster, history bool, seed uint64) *twins {
	steps := rand.New(rand.NewPCG(seed, 1))
	w := &twins{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), cluster: c, top: fmt.Sprint("/", seed),
		late:     &site{t: t, rng: steps, leader: c.leader, do: c.client("test").do},
		oneByOne: memorySite(t, steps, history),
		atOnce:   memorySite(t, steps, history),
	}
	w.late.reserve()
	return w
}

// each makes a change in all three file systems.
func (w *twins) each(what string, change func(s *site)) {
	w.t.Log(what)
	for _, s := range []*site{w.late, w.oneByOne, w.atOnce} {
		change(s)
	}
	w.atOnce.expandAll()
}

func (w *twins) run() {
	for _, dir := range []string{"", "/in", "/desk"} {
		w.each("mkdir "+w.top+dir, func(s *site) { s.mkdir(w.top + dir) })
	}
	for i := range 14 {
		w.add(i < 5)
	}

	const all = fs.EventCreate | fs.EventClose | fs.EventArrive | fs.EventRename | fs.EventRemove | fs.EventAttrib
	functions := []struct {
		name, dir string
		types     fs.EventType
		twin      *site
	}{
		{"mirror", w.top, all, w.oneByOne},
		{"index", w.top + "/in", fs.EventArrive | fs.EventRename | fs.EventRemove, w.oneByOne},
		{"inbox", w.top + "/in", fs.EventArrive, w.oneByOne},
		{"user", w.top, all | fs.EventRestricted, w.atOnce},
	}
	w.rng.Shuffle(len(functions), func(i, j int) { functions[i], functions[j] = functions[j], functions[i] })
	functions = functions[:1+w.rng.IntN(len(functions))]
	for _, f := range functions {
		w.each("subscribe "+f.name, func(s *site) { s.subscribe(f.name, f.types|fs.EventFolder, f.dir) })
		defer w.late.change(&fs.DropTrigger{Name: f.name})
	}

	for range 25 {
		moved := w.change()
		for range w.rng.IntN(3) * w.rng.IntN(2) {
			w.t.Log("step")
			w.late.step()
		}
		if moved && w.rng.IntN(5) == 0 {
			w.elect()
		}
	}
	w.late.expandAll()

	for _, f := range functions {
		got, want := w.late.eventsByPath(f.name, f.dir), f.twin.eventsByPath(f.name, f.dir)
		both := maps.Clone(got)
		maps.Copy(both, want)
		for _, p := range slices.Sorted(maps.Keys(both)) {
			if !slices.Equal(got[p], want[p]) {
				w.t.Fatalf("for %s, %s gets\n%s\nand in the twin\n%s", p, f.name,
					strings.Join(got[p], "\n"), strings.Join(want[p], "\n"))
			}
		}
	}
}

func (w *twins) elect() {
	w.t.Log("election")
	before, _ := w.cluster.leader().Term()
	for now := before; now == before; now, _ = w.cluster.leader().Term() {
		w.cluster.leader().HandOver()
	}
}

func (w *twins) pick(list []string) string { return list[w.rng.IntN(len(list))] }

// place returns a path in one of dirs that is not taken. Names are few, so that paths are reused.
func (w *twins) place(dirs, taken []string) string {
	for names := 3; ; names++ {
		if p := fmt.Sprint(w.pick(dirs), "/", w.rng.IntN(names)); !slices.Contains(taken, p) {
			return p
		}
	}
}

// add makes a new folder or file.
func (w *twins) add(dir bool) {
	dirs, files := w.oneByOne.walk(w.top)
	p := w.place(dirs[1:], slices.Concat(dirs, files))
	if dir {
		w.each("mkdir "+p, func(s *site) { s.mkdir(p) })
		return
	}
	w.size++
	w.each("create "+p, func(s *site) { s.newFile(p, w.size) })
}

// change makes a random change, and reports whether it has moved a folder.
func (w *twins) change() bool {
	dirs, files := w.oneByOne.walk(w.top)
	taken := slices.Concat(dirs, files)
	movable := slices.DeleteFunc(slices.Clone(dirs), func(p string) bool { return strings.Count(p, "/") < 3 })
	kind := w.rng.IntN(16)
	if kind < 3 || len(files) == 0 || len(movable) == 0 {
		w.add(kind == 0 || len(movable) == 0)
		return false
	}

	file, dir := w.pick(files), w.pick(movable)
	switch kind {
	case 3, 4:
		w.size++
		w.each("write "+file, func(s *site) { s.change(writeOp(s.stat(file).Ino, w.size)) })
	case 5:
		w.each("rm "+file, func(s *site) { s.change(s.unlink(file, false)) })
	case 6:
		to := w.place(dirs, taken)
		w.each("ln "+file+" "+to, func(s *site) {
			s.change(&fs.Link{Ino: s.stat(file).Ino, Parent: s.parent(to), Name: path.Base(to)})
		})
	case 7:
		to := w.place(dirs, dirs) // it may replace a file
		w.each("mv "+file+" "+to, func(s *site) { s.change(s.rename(file, to)) })
	case 8:
		mode := 0o600 + w.rng.Uint32N(0o100)
		w.each(fmt.Sprintf("chmod %o %s", mode, file), func(s *site) { s.change(s.chmod(file, mode)) })
	case 9, 10:
		dir = w.pick(dirs[1:])
		mode := w.oneByOne.stat(dir).Mode&0o777 ^ 0o055
		w.each(fmt.Sprintf("chmod %o %s", mode, dir), func(s *site) { s.change(s.chmod(dir, mode)) })
	default:
		outside := slices.DeleteFunc(dirs[1:], func(p string) bool { return strings.HasPrefix(p+"/", dir+"/") })
		w.moveFolder(dir, w.place(outside, taken))
		return true
	}
	return false
}

func (w *twins) moveFolder(from, to string) {
	w.each("mv "+from+" "+to, func(s *site) {
		if s == w.oneByOne {
			s.moveOneByOne(from, to)
			return
		}
		s.change(s.rename(from, to))
	})
}

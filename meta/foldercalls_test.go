package meta

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// A model takes random steps in a file system with one trigger, and in a tree of its own.
type model struct {
	t     *testing.T
	rng   *rand.Rand
	site  *site
	now   int64
	tree  map[string]*modelNode // by path
	steps []string

	noted  fs.InvocationID
	events []fs.Event // those that the function would get
	before int        // how many of them precede the last Tx
}

type modelNode struct {
	ino         fs.Ino
	dir, closed bool
	carried     bool // it has moved with a folder
}

const top = "/top"

func newModel(t *testing.T, rng *rand.Rand, history bool, types fs.EventType) *model {
	m := &model{t: t, rng: rng, site: memorySite(t, rng, Options{History: history, holdFolders: true})}
	m.tree = map[string]*modelNode{"/": {ino: fs.RootIno, dir: true}}
	m.site.subscribe("f", types, top)
	return m
}

func (m *model) fail(format string, args ...any) {
	m.t.Helper()
	var events []string
	for _, e := range m.events {
		events = append(events, fmt.Sprint(e.Type, " ", e.Path, " < ", e.OldPath))
	}
	m.t.Fatalf("%s\nafter\n%s\nwith the events\n%s", fmt.Sprintf(format, args...),
		strings.Join(m.steps, "\n"), strings.Join(events, "\n"))
}

func (m *model) clock() int64 {
	m.now++
	return m.now
}

func (m *model) do(chain []string, ops ...fs.Op) {
	m.t.Helper()
	for m.expand(0); ; m.expand(1) {
		m.before = len(m.events)
		_, err := m.site.try(chain, ops...)
		if err == nil {
			return
		}
		if fs.KindOf(err) != fs.KindWouldBlock {
			m.fail("%v", err)
		}
	}
}

// expand takes up to limit steps of expansion, and collects the new events.
func (m *model) expand(limit int) {
	m.t.Helper()
	for ; limit != 0 && m.site.step(); limit-- {
		m.steps = append(m.steps, "step")
	}

	for _, inv := range m.site.queued() {
		if inv.ID > m.noted && !isFolderEvent(inv) {
			m.noted = inv.ID
			m.events = append(m.events, inv.Event)
		}
	}
}

// drain expands all folder events, and returns the events since the last call.
func (m *model) drain() []fs.Event {
	m.t.Helper()
	m.expand(-1)
	events := m.events
	m.events = nil
	for _, e := range events {
		m.steps = append(m.steps, fmt.Sprint("  event: ", e.Type, " ", e.Path, " < ", e.OldPath))
	}
	return events
}

// paths returns a path and those below it, parents first.
func (m *model) paths(dir string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.tree)), func(p string) bool {
		return p != dir && !strings.HasPrefix(p, dir+"/")
	})
}

func (m *model) pick(want func(p string, n *modelNode) bool) string {
	list := slices.DeleteFunc(m.paths(top), func(p string) bool { return !want(p, m.tree[p]) })
	if len(list) == 0 {
		return ""
	}
	return list[m.rng.IntN(len(list))]
}

func isDir(_ string, n *modelNode) bool  { return n.dir }
func isFile(_ string, n *modelNode) bool { return !n.dir }

func (m *model) parent(p string) fs.Ino { return m.tree[path.Dir(p)].ino }

func (m *model) create(p string, dir bool) []fs.Op {
	m.site.ino++
	m.tree[p] = &modelNode{ino: m.site.ino, dir: dir}
	op := &fs.Create{Parent: m.parent(p), Name: path.Base(p), Ino: m.site.ino, Mode: fs.ModeRegular | 0o644}
	if dir {
		m.steps = append(m.steps, "mkdir "+p)
		op.Mode = fs.ModeDir | 0o755
		return []fs.Op{op}
	}
	return append([]fs.Op{op}, m.write(p)...)
}

func (m *model) write(p string) []fs.Op {
	m.steps = append(m.steps, "write "+p)
	return []fs.Op{&fs.Commit{Ino: m.tree[p].ino, Extents: []fs.Extent{{Len: 1, Inline: []byte("x")}}, Close: true}}
}

func (m *model) removeAll(dir string) (ops []fs.Op) {
	m.steps = append(m.steps, "rm -r "+dir)
	for _, p := range slices.Backward(m.paths(dir)) {
		ops = append(ops, &fs.Unlink{Parent: m.parent(p), Name: path.Base(p), Dir: m.tree[p].dir})
		delete(m.tree, p)
	}
	return ops
}

func (m *model) move(from, to string) []fs.Op {
	m.steps = append(m.steps, "mv "+from+" "+to)
	op := &fs.Rename{Parent: m.parent(from), Name: path.Base(from), NewParent: m.parent(to), NewName: path.Base(to)}
	for _, p := range m.paths(from) {
		m.tree[p].carried = m.tree[p].carried || p != from
		m.tree[to+p[len(from):]] = m.tree[p]
		delete(m.tree, p)
	}
	return []fs.Op{op}
}

func (m *model) chmod(p string, closed bool) {
	m.tree[p].closed = closed
	mode := map[bool]uint32{true: 0o700, false: 0o755}[closed]
	m.steps = append(m.steps, fmt.Sprintf("chmod %o %s", mode, p))
	m.do(nil, &fs.SetAttr{Ino: m.tree[p].ino, Set: fs.SetMode, Mode: mode})
}

// newPath returns a path that nothing has had.
func (m *model) newPath(dir string) string { return fmt.Sprint(dir, "/", m.clock()) }

func (m *model) fill() {
	m.do(nil, m.create(top, true)...)
	for i := range 10 {
		m.do(nil, m.create(m.newPath(m.pick(isDir)), i < 4)...)
	}
}

// change makes one random change to the model's tree, and returns its operations.
func (m *model) change() []fs.Op {
	belowTop := func(p string, _ *modelNode) bool { return p != top }
	p := m.pick(belowTop)
	if m.rng.IntN(2) == 0 {
		p = m.pick(func(p string, n *modelNode) bool { return p != top && n.dir })
	}
	switch kind := m.rng.IntN(8); {
	case p == "" || kind < 2:
		return m.create(m.newPath(m.pick(isDir)), kind == 0)
	case kind == 2:
		return m.removeAll(p)
	case kind == 3 && m.pick(isFile) != "":
		return m.write(m.pick(isFile))
	}
	outside := func(to string, n *modelNode) bool { return n.dir && to != p && !strings.HasPrefix(to, p+"/") }
	return m.move(p, m.newPath(m.pick(outside)))
}

// files returns the paths of the files, by inode.
func (m *model) files() map[fs.Ino]string {
	files := map[fs.Ino]string{}
	for p, n := range m.tree {
		if !n.dir {
			files[n.ino] = p
		}
	}
	return files
}

func arrivals(events []fs.Event, ino fs.Ino, p string) (n int) {
	for _, e := range events {
		if e.Type == fs.EventArrive && e.Ino == ino && e.Path == p {
			n++
		}
	}
	return n
}

func count(paths []string, p string) int {
	return len(slices.DeleteFunc(slices.Clone(paths), func(q string) bool { return q != p }))
}

func writes(ops []fs.Op, ino fs.Ino) (n int) {
	for _, op := range ops {
		if c, ok := op.(*fs.Commit); ok && c.Ino == ino {
			n++
		}
	}
	return n
}

// However a call mixes its changes, a function hears of the path that a file has left, and of the
// path at which it ends. It arrives there no more often than it was written or, if it is older
// than the call, moved there.
func TestRandomCalls(t *testing.T) {
	rng := testkit.Rand(t)
	for round := range 100 {
		history := round%3 > 0
		t.Run("", func(t *testing.T) {
			m := newModel(t, rng, history, fs.EventArrive|fs.EventRename|fs.EventRemove|fs.EventFolder)
			m.fill()
			m.drain()
			m.steps = append(m.steps, fmt.Sprint("a call, with history: ", history))
			before := m.files()
			had := map[fs.Ino][]string{}
			for ino, p := range before {
				had[ino] = []string{p}
			}
			var ops []fs.Op
			for range 2 + rng.IntN(4) {
				ops = append(ops, m.change()...)
				for ino, p := range m.files() {
					had[ino] = slices.Compact(append(had[ino], p))
				}
			}
			m.do([]string{"caller"}, ops...)
			events := m.drain()

			after := m.files()
			for ino, p := range before {
				left := func(e fs.Event) bool {
					return e.Ino == ino && (e.Type == fs.EventRename && e.OldPath == p || e.Type == fs.EventRemove && e.Path == p)
				}
				if after[ino] != p && !slices.ContainsFunc(events, left) {
					m.fail("no event says that %s is gone", p)
				}
			}
			for ino, p := range after {
				n := arrivals(events, ino, p)
				if before[ino] != p && n == 0 {
					m.fail("%s does not arrive", p)
				}
				most := count(had[ino][1:], p) + writes(ops, ino)
				if before[ino] == "" {
					most = writes(ops, ino)
				}
				if history && n > most {
					m.fail("%s arrives %d times", p, n)
				}
			}
			for _, e := range events {
				wasThere := e.OldPath == "" || e.Mode&fs.ModeType == fs.ModeDir || slices.Contains(had[e.Ino], e.OldPath)
				if history && !wasThere {
					m.fail("%s never was at %s", e.Path, e.OldPath)
				}
			}
		})
	}
}

// However late the events of moved folders are expanded, each file arrives once at its final path,
// and renames lead there. If the function ignores its own moves, a file that others have moved
// arrives nevertheless.
func TestRandomMoves(t *testing.T) {
	testkit.Slow(t)
	rng := testkit.Rand(t)
	for round := range 100 {
		t.Run("", func(t *testing.T) {
			m := newModel(t, rng, true, fs.EventArrive|fs.EventRename|fs.EventFolder)
			m.fill()
			m.drain()
			before := m.files()
			var last []fs.Op
			for range 6 {
				from := m.pick(func(p string, n *modelNode) bool { return p != top && n.dir })
				outside := func(to string, n *modelNode) bool { return n.dir && !strings.HasPrefix(to+"/", from+"/") }
				last = append(last, m.move(from, m.newPath(m.pick(outside)))...)
				if rng.IntN(3) > 0 {
					m.steps = append(m.steps, "commit")
					m.do([]string{"caller"}, last...)
					last = nil
					m.expand(rng.IntN(3) * rng.IntN(2))
				}
			}
			m.do([]string{"caller"}, append(last, m.create(m.newPath(top), true)...)...)
			moved := m.files()
			ignoresOwn := round%4 == 0
			if ignoresOwn {
				m.do([]string{"f"}, m.move(top, top+"-aside")...)
				m.do([]string{"f"}, slices.Concat(m.create(top, true), m.move(top+"-aside", top+"/own"))...)
			}
			events := slices.DeleteFunc(m.drain(), func(e fs.Event) bool { return slices.Contains(e.Chain, "f") })

			for ino, p := range m.files() {
				if moved[ino] == before[ino] {
					continue
				}
				n := arrivals(events, ino, p)
				if ignoresOwn && n+arrivals(events, ino, moved[ino]) == 0 || !ignoresOwn && n != 1 {
					m.fail("%s arrives %d times", p, n)
				}
				renamed := func(e fs.Event) bool { return e.Type == fs.EventRename && e.Ino == ino && e.Path == p }
				if !ignoresOwn && !slices.ContainsFunc(events, renamed) {
					m.fail("no rename leads to %s", p)
				}
			}
		})
	}
}

// openAll is chmod -R a+rX, beside expansions.
func (m *model) openAll() {
	for _, p := range m.paths(top) {
		m.chmod(p, false)
		m.expand(m.rng.IntN(3) * m.rng.IntN(2))
	}
}

func TestTreeThatOpensArrivesOnce(t *testing.T) {
	rng := testkit.Rand(t)
	for round := range 30 {
		t.Run("", func(t *testing.T) {
			m := newModel(t, rng, round%3 > 0, fs.EventArrive|fs.EventRestricted)
			m.do(nil, m.create(top, true)...)
			m.chmod(top, true)
			for i := range 12 {
				p := m.newPath(m.pick(isDir))
				m.do(nil, m.create(p, i < 6)...)
				m.chmod(p, rng.IntN(4) > 0)
			}
			m.openAll()
			events := m.drain()
			for ino, p := range m.files() {
				if n := arrivals(events, ino, p); n != 1 {
					m.fail("%s arrives %d times", p, n)
				}
			}
		})
	}
}

// However folders close and open, and however late their events are expanded, a function gets each
// content of a file in the end. Closing and opening them alone then brings it nothing.
func TestRandomClosings(t *testing.T) {
	testkit.Slow(t)
	rng := testkit.Rand(t)
	for round := range 100 {
		t.Run("", func(t *testing.T) {
			types := fs.EventArrive | fs.EventRestricted
			if round%2 == 0 {
				types |= fs.EventFolder
			}
			m := newModel(t, rng, true, types)
			m.fill()
			written := map[fs.Ino]int{} // how many events there were before a file was last written
			for range 14 {
				if p := m.pick(isDir); rng.IntN(2) == 0 {
					m.chmod(p, !m.tree[p].closed)
				} else {
					ops := m.change()
					m.do(nil, ops...)
					for _, op := range ops {
						if c, ok := op.(*fs.Commit); ok {
							written[c.Ino] = m.before
						}
					}
				}
				m.expand(rng.IntN(3) * rng.IntN(2))
			}
			folders := slices.DeleteFunc(m.paths(top), func(p string) bool { return !m.tree[p].dir })
			chmodAll := func(closed bool) {
				for _, i := range rng.Perm(len(folders)) {
					m.chmod(folders[i], closed)
					m.expand(rng.IntN(2))
				}
			}
			chmodAll(false)
			events := m.drain()
			for ino, p := range m.files() {
				since := events[written[ino]:]
				owed := types&fs.EventFolder != 0 || !m.tree[p].carried
				if owed && arrivals(since, ino, p) == 0 {
					m.fail("%s does not arrive", p)
				}
			}
			chmodAll(true)
			chmodAll(false)
			if again := m.drain(); len(again) > 0 {
				m.fail("%s arrives again", again[0].Path)
			}
		})
	}
}

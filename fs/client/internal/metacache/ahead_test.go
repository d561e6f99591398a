package metacache_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// lanRTT is the round-trip time of a local network.
const lanRTT = time.Millisecond

// program uses a client as a kernel does for the programs above it.
type program struct {
	t    *testing.T
	c    *client.Client
	meta *countingMeta
}

func newProgram(w *testcluster.Cluster, remote bool) *program {
	c, meta := startClient(w, "program", lanRTT, remote)
	return &program{w.T, c, meta}
}

func (p *program) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *program) lookup(dir fs.Ino, name string) fs.Attr {
	p.t.Helper()
	a, err := p.c.Lookup(p.t.Context(), dir, name)
	p.must(err)
	return a
}

// list returns a directory's entries in the order of readdir.
func (p *program) list(dir fs.Ino) (entries []client.Place) {
	p.t.Helper()
	d, err := p.c.OpenDir(p.t.Context(), dir)
	p.must(err)
	p.must(d.Read(p.t.Context(), 0, func(e *client.Place) bool {
		entries = append(entries, *e)
		return true
	}))
	return entries
}

func (p *program) cat(dir fs.Ino, name string) []byte {
	p.t.Helper()
	content, err := p.c.ReadFile(p.t.Context(), p.lookup(dir, name).Ino, 1<<20)
	p.must(err)
	return content
}

// walk goes through a tree, depth first, and calls visit for each file.
func (p *program) walk(dir fs.Ino, sorted bool, visit func(dir fs.Ino, name string)) {
	entries := p.list(dir)
	if sorted {
		slices.SortFunc(entries, func(a, b client.Place) int { return strings.Compare(a.Name, b.Name) })
	}
	for _, e := range entries {
		p.lookup(dir, e.Name)
		if e.Type == fs.ModeDir {
			p.walk(e.Ino, sorted, visit)
		} else {
			visit(dir, e.Name)
		}
	}
}

// cost is what a program has waited for, and what it has made the client fetch.
type cost struct{ trips, requests, entries, contents int64 }

func (p *program) costOf(do func()) cost {
	p.meta.requests.Store(0)
	p.meta.entries.Store(0)
	p.meta.contents.Store(0)
	began := time.Now()
	do()
	trips := int64(time.Since(began) / lanRTT)
	time.Sleep(10 * lanRTT) // for the requests in the background
	return cost{trips, p.meta.requests.Load(), p.meta.entries.Load(), p.meta.contents.Load()}
}

// makeEntries makes entries whose order by name differs from that by inode. A file holds its name.
func makeEntries(w *testcluster.Cluster, dir fs.Ino, mode uint32, n int) (inos []fs.Ino) {
	w.T.Helper()
	for numbers := range slices.Chunk(rand.New(rand.NewPCG(uint64(n), 1)).Perm(n), 500) {
		tx := &fs.Tx{}
		for _, i := range numbers {
			ino, _, err := w.Meta.Alloc(w.T.Context())
			if err != nil {
				w.T.Fatal(err)
			}
			inos = append(inos, ino)
			name := entryName(mode, i)
			tx.Ops = append(tx.Ops, &fs.Create{Ino: ino, Parent: dir, Name: name, Mode: mode | 0o755})
			if mode == fs.ModeRegular {
				extent := fs.Extent{Len: int64(len(name)), Inline: []byte(name)}
				tx.Ops = append(tx.Ops, &fs.Commit{Ino: ino, Extents: []fs.Extent{extent}})
			}
		}
		if _, err := w.Meta.Propose(w.T.Context(), tx, fs.Accepted); err != nil {
			w.T.Fatal(err)
		}
	}
	return inos
}

func entryName(mode uint32, i int) string { return fmt.Sprintf("%o-%06d", mode, i) }

// makeTree makes a directory with two levels below it, and files in the lowest.
func makeTree(w *testcluster.Cluster, upper, lower, files int) (root fs.Ino) {
	root = makeEntries(w, fs.RootIno, fs.ModeDir, 1)[0]
	for _, dir := range makeEntries(w, root, fs.ModeDir, upper) {
		for _, leaf := range makeEntries(w, dir, fs.ModeDir, lower) {
			makeEntries(w, leaf, fs.ModeRegular, files)
		}
	}
	return root
}

// TestWalksAreFetchedAhead counts the round trips of grep -r and ls -lR on a local network, and
// checks that nothing is fetched twice. On the leader's own node nothing is fetched ahead.
func TestWalksAreFetchedAhead(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w := testcluster.New(t)
		const dirs, files = 1 + 4 + 4*20, 4 * 20 * 12
		root := makeTree(w, 4, 20, 12)
		for _, c := range []struct {
			what                  string
			remote, sorted, reads bool
			least, most           int64 // round trips
		}{
			{"find", true, false, false, 0, dirs / 4},
			{"ls -lR", true, true, false, 0, dirs / 4},
			{"grep -r", true, false, true, 0, files / 8},
			{"reading by name", true, true, true, 0, files / 8},
			{"grep -r on the leader", false, false, true, dirs + files, dirs + files + 10},
		} {
			p := newProgram(w, c.remote)
			seen := 0
			got := p.costOf(func() {
				p.walk(root, c.sorted, func(dir fs.Ino, name string) {
					seen++
					if c.reads && string(p.cat(dir, name)) != name {
						t.Fatalf("%s: %s has the wrong content", c.what, name)
					}
				})
			})
			t.Logf("%s: %+v", c.what, got)
			if seen != files || got.trips < c.least || got.trips > c.most {
				t.Errorf("%s: %d files in %d round trips, want %d to %d", c.what, seen, got.trips, c.least, c.most)
			}
			if got.entries >= dirs+files || got.contents > files || !c.reads && got.contents > 0 {
				t.Errorf("%s fetched too much: %+v", c.what, got)
			}
		}
	})
}

// TestLittleIsFetchedInVain runs programs that want only a part of a huge directory, or of a tree.
func TestLittleIsFetchedInVain(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w := testcluster.New(t)
		const files, subdirs, wide = 20_000, 100, 30
		tree := makeTree(w, wide, wide, 0)
		top := makeEntries(w, tree, fs.ModeDir|0o1000, 2)
		huge, albums := top[0], top[1]
		makeEntries(w, huge, fs.ModeRegular, files)
		for _, dir := range makeEntries(w, huge, fs.ModeDir, subdirs) {
			makeEntries(w, dir, fs.ModeRegular, 1)
		}
		for _, dir := range makeEntries(w, albums, fs.ModeDir, 10) {
			makeEntries(w, dir, fs.ModeRegular, 200)
		}
		p := newProgram(w, true)
		atMost := func(what string, most cost, do func()) {
			t.Helper()
			time.Sleep(2 * time.Second) // a person types the next command
			got := p.costOf(do)
			t.Logf("%s: %+v", what, got)
			if got.requests > most.requests || got.entries > most.entries || got.contents > most.contents {
				t.Errorf("%s fetched %+v, want at most %+v", what, got, most)
			}
		}
		file := func(i int) string { return entryName(fs.ModeRegular, i) }

		atMost("one cat", cost{requests: 1, contents: 1}, func() { p.cat(huge, file(7)) })
		atMost("lookups at random", cost{requests: 1020, entries: 15_000}, func() {
			for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(files)[:1000] {
				p.lookup(huge, file(i))
			}
		})
		var listed []client.Place
		atMost("ls", cost{requests: 8, entries: files + subdirs}, func() { listed = p.list(huge) })
		atMost("one cat after ls", cost{requests: 1, contents: 1}, func() { p.cat(huge, listed[0].Name) })
		atMost("cat of 100 files in order", cost{requests: 1, contents: 100 + 128}, func() {
			for _, e := range listed[1000:1100] {
				p.cat(huge, e.Name)
			}
		})
		atMost("one cat after those", cost{requests: 1, contents: 1}, func() { p.cat(huge, listed[1].Name) })
		atMost("cat of 100 files at random", cost{requests: 1, contents: 110}, func() {
			for _, i := range rand.New(rand.NewPCG(3, 4)).Perm(files)[:100] {
				p.cat(huge, file(i))
			}
		})
		atMost("ls of a subdirectory", cost{requests: 2, entries: 1}, func() { p.list(listed[files].Ino) })
		atMost("the first two files of each directory", cost{requests: 15, entries: 10 + 10*200, contents: 3 * 20}, func() {
			for _, dir := range p.list(albums) {
				for _, e := range p.list(dir.Ino)[:2] {
					p.cat(dir.Ino, e.Name)
				}
			}
		})
		atMost("find -maxdepth 2", cost{requests: 4 * (wide + 1), entries: 2 + wide + wide*wide + 1024}, func() {
			for _, dir := range p.list(tree)[:wide] {
				p.list(dir.Ino)
			}
		})
	})
}

// TestChangesOvertakeWhatIsFetchedAhead lets another client change what a walk is about to reach.
func TestChangesOvertakeWhatIsFetchedAhead(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w := testcluster.New(t)
		r := testkit.Rand(t)
		root := makeEntries(w, fs.RootIno, fs.ModeDir, 1)[0]
		dirs := makeEntries(w, root, fs.ModeDir, 20)
		want := map[fs.Ino]map[string][]byte{}
		for _, dir := range dirs {
			makeEntries(w, dir, fs.ModeRegular, 10)
			want[dir] = map[string][]byte{}
			for i := range 10 {
				want[dir][entryName(fs.ModeRegular, i)] = []byte(entryName(fs.ModeRegular, i))
			}
		}
		p := newProgram(w, true)
		other, _ := cachingClient(w, "other")
		// change overwrites or adds a file, in this directory or in one of the next.
		change := func(at int) {
			dir := dirs[min(at+r.IntN(3), len(dirs)-1)]
			path, err := w.Meta.Path(t.Context(), dir)
			p.must(err)
			name := entryName(fs.ModeRegular, r.IntN(12))
			want[dir][name] = bytes.Repeat([]byte{byte(r.Uint32())}, 1+r.IntN(40<<10))
			p.must(other.WriteFile(t.Context(), testcluster.Root, path+"/"+name, want[dir][name], 0o644))
		}
		for range 2 {
			for at, dir := range p.list(root) {
				change(at)
				entries := p.list(dir.Ino)
				if len(entries) != len(want[dir.Ino]) {
					t.Fatalf("%s has %d entries, want %d", dir.Name, len(entries), len(want[dir.Ino]))
				}
				for _, e := range entries {
					if r.IntN(3) == 0 {
						change(at)
					}
					if !bytes.Equal(p.cat(dir.Ino, e.Name), want[dir.Ino][e.Name]) {
						t.Fatalf("%s/%s has stale content", dir.Name, e.Name)
					}
				}
			}
		}
	})
}

// TestReadAheadMemoryIsBounded reads 100 MiB of small files in order, and keeps them all open. It
// does not run in parallel, because it measures the heap.
func TestReadAheadMemoryIsBounded(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := testcluster.New(t)
		const files, size = 400, 256 << 10
		content := bytes.Repeat([]byte("x"), size)
		for i := range files {
			if err := w.Client.WriteFile(t.Context(), testcluster.Root, fmt.Sprint("/", i), content, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		heap := func() int64 {
			var m runtime.MemStats
			runtime.GC()
			runtime.GC() // the second empties the pools
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		p := newProgram(w, true)
		before := heap()
		var open []*client.Handle
		got := p.costOf(func() {
			for _, e := range p.list(fs.RootIno) {
				h, _, err := p.c.Open(t.Context(), testcluster.Root, e.Ino, client.Read)
				p.must(err)
				open = append(open, h)
				half := make([]byte, size/2)
				for _, off := range []int64{0, size / 2} {
					if n, err := h.ReadAt(t.Context(), half, off); err != nil || !bytes.Equal(half[:n], content[:size/2]) {
						t.Fatalf("%s: read %d bytes: %v", e.Name, n, err)
					}
				}
			}
		})
		if grown := heap() - before; grown > 24<<20 || got.trips > files/4 || got.contents > files {
			t.Errorf("the heap has grown by %d MiB, at a cost of %+v", grown>>20, got)
		}
		for _, h := range open {
			p.must(h.Release(t.Context()))
		}
	})
}

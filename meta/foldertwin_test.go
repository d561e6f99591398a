package meta

import (
	"cmp"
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
	"github.com/wakefs/wakefs/fs/disk"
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
	testkit.Slow(t)
	t.Parallel()
	first := testkit.Seed(t)
	seeds, err := strconv.ParseUint(cmp.Or(os.Getenv("WAKEFS_SEEDS"), "6"), 10, 64)
	if err != nil {
		t.Fatalf("WAKEFS_SEEDS: %v", err)
	}

	clusters := map[bool]*cluster{}
	for _, history := range []bool{false, true} {
		clusters[history] = newCluster(t, 3, func(o *Options) {
			o.Dir, o.Disk = "", disk.NewMem()
			o.History, o.holdFolders = history, true
		})
	}

	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			history := seed%3 > 0
			newTwins(t, clusters[history], history, seed).run()
		})
	}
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
	o := Options{History: history, holdFolders: true}
	w := &twins{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), cluster: c, top: fmt.Sprint("/", seed),
		late:     &site{t: t, rng: steps, leader: c.leader, do: c.client("test").do},
		oneByOne: memorySite(t, steps, o),
		atOnce:   memorySite(t, steps, o),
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

package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// model is a cluster in which the nodes report to a Placer, carry out its moves, and rewrite what
// is stranded.
type model struct {
	t       *testing.T
	rng     *rand.Rand
	placer  *Placer
	m       fs.ClusterMap
	hosts   int
	zones   int             // hosts are spread over that many; 0: they have none
	down    map[string]bool // by host
	used    map[fs.ServerID]uint64
	slow    fs.ServerID
	paces   map[fs.ServerID]float64
	data    map[fs.PGID]uint64 // bytes
	history []string

	onTakeOver func(before, after *fs.PG)
}

const diskSize = 1 << 40

func newModel(t *testing.T, rng *rand.Rand, wait bool, disks ...int) *model {
	w := &model{t: t, rng: rng, down: map[string]bool{}, used: map[fs.ServerID]uint64{}, data: map[fs.PGID]uint64{}}
	w.onTakeOver = func(_, _ *fs.PG) {}
	w.placer = New(t.Context(), nil, Config{ReportTTL: 10 * time.Second, DrainAfter: 10 * time.Minute, WaitForHosts: wait})
	w.placer.Lead()
	for _, n := range disks {
		w.join(n)
	}
	return w
}

func (w *model) fatalf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\n%s\nservers: %+v", fmt.Sprintf(format, args...), strings.Join(w.history, "\n"), w.m.Servers)
}

func (w *model) join(disks int) {
	w.history = append(w.history, fmt.Sprintf("box%d joins with %d disks", w.hosts, disks))
	host := fmt.Sprint("box", w.hosts)
	if w.zones > 0 {
		host = fmt.Sprintf("zone%d/%s", w.hosts%w.zones, host)
	}
	for range disks {
		w.addDisk(host)
	}
	w.hosts++
}

func (w *model) addDisk(host string) {
	id := fs.ServerID(len(w.m.Servers) + 1)
	w.m.Servers = append(w.m.Servers, fs.ServerInfo{ID: id, Domain: fmt.Sprintf("%s/%d", host, id)})
}

func (w *model) protect(p fs.Protection) {
	w.history = append(w.history, fmt.Sprint("the setting becomes ", p))
	w.m.Protection = p
}

// write adds bytes to each writable group.
func (w *model) write(bytes uint64) {
	for _, pg := range writable(w.m.PGs) {
		w.data[pg.ID] += bytes
	}
}

// readable reports whether a group has enough members that are not lost.
func (w *model) readable(pg *fs.PG) bool {
	left := slices.DeleteFunc(slices.Clone(pg.Members), func(id fs.ServerID) bool { return w.server(id).Lost })
	return len(left) >= int(pg.Scheme.K)
}

func (w *model) census() (rows []fs.CensusRow) {
	for id, bytes := range w.data {
		rows = append(rows, fs.CensusRow{PG: id, Stripes: 1, Bytes: bytes})
	}
	return rows
}

func unadjusted(s fs.ServerStatus) fs.ServerStatus { return s }

func (w *model) survey() cluster {
	w.m = w.placer.withStatus(w.m, unadjusted)
	return w.placer.survey(&w.m, &lazyCensus{take: func() ([]fs.CensusRow, error) { return w.census(), nil }})
}

// replan applies a plan, and reports whether it had any changes.
func (w *model) replan() bool {
	changes := plan(w.survey(), w.m.PGs, w.rng)
	w.m.PGs = apply(w.t, w.m.PGs, changes)
	return len(changes) > 0
}

// rewrite does what the leader's janitor does, and reports whether any data has moved.
func (w *model) rewrite() bool {
	groups := stranded(w.survey(), &w.m, w.census)
	for _, id := range groups {
		to := conscience.PickPG(w.m.PGs, func(fs.PGID) int64 { return 0 }, w.rng)
		bytes := w.data[id]
		delete(w.data, id)
		w.data[w.m.PGs[to].ID] += bytes
	}
	return len(groups) > 0
}

// change applies f to the disks of a host that are not lost.
func (w *model) change(host, what string, f func(*fs.ServerInfo)) {
	w.history = append(w.history, host+" "+what)
	for i := range w.m.Servers {
		if s := &w.m.Servers[i]; s.Node() == host && !s.Lost {
			f(s)
		}
	}
}

func (w *model) server(id fs.ServerID) *fs.ServerInfo { return &w.m.Servers[id-1] }

func (w *model) running(id fs.ServerID) bool {
	return !w.server(id).Lost && !w.down[w.server(id).Node()]
}

// step lets time pass, makes a plan, and lets one slot of each moving group be taken over. It
// reports whether anything changed.
func (w *model) step(pass time.Duration) (changed bool) {
	time.Sleep(pass)
	var reports []fs.ServerStatus
	for _, s := range w.m.Servers {
		st := fs.ServerStatus{ID: s.ID, Capacity: diskSize, Free: diskSize - w.used[s.ID], LiveBytes: w.used[s.ID]}
		st.Pace = w.paces[s.ID]
		if s.ID == w.slow {
			st.Latency = 2
		}
		if w.running(s.ID) {
			reports = append(reports, st)
		}
	}
	w.placer.observe(reports, false)
	if !w.placer.awaitsFirstReports(&w.m, w.placer.snapshotReports()) {
		changed = w.replan()
		changed = w.rewrite() || changed
	}
	for i := range w.m.PGs {
		changed = w.takeOver(&w.m.PGs[i]) || changed
	}
	return changed
}

// takeOver does what the janitor of a new member does when it has copied the shards.
func (w *model) takeOver(pg *fs.PG) bool {
	for _, i := range w.rng.Perm(len(pg.Next)) {
		id, next := pg.Next[i], *pg
		if i < len(pg.Members) && pg.Members[i] == id || !w.running(id) || w.used[id] > diskSize-fs.MaxStripe {
			continue
		}
		next.Members = slices.Clone(pg.Members)
		if i < len(pg.Members) {
			next.Members[i] = id
		} else {
			next.Members = append(next.Members, id)
			next.Scheme.M++
		}
		if slices.Equal(next.Members, next.Next) {
			next.Next = nil
		}
		next.Epoch++
		w.onTakeOver(pg, &next)
		*pg = apply(w.t, w.m.PGs, []fs.PG{next})[pg.ID-1]
		return true
	}
	return false
}

// converge steps until nothing changes, and checks that no move is left.
func (w *model) converge() {
	w.t.Helper()
	for steps, quiet := 0, 0; quiet < 3; steps++ {
		quiet++
		if w.step(11 * time.Minute) {
			quiet = 0
		}
		if steps > 2000 {
			w.fatalf("the plans never end: %+v", w.m.PGs)
		}
	}
	for _, pg := range w.m.PGs {
		if len(pg.Next) > 0 {
			w.fatalf("a move never ends: %+v", pg)
		}
	}
}

func (w *model) randomEvent() {
	host := fmt.Sprint("box", w.rng.IntN(w.hosts))
	switch w.rng.IntN(10) {
	case 0, 1:
		w.join(1 + w.rng.IntN(3)*w.rng.IntN(2))
	case 2, 3:
		w.change(host, "is drained", func(s *fs.ServerInfo) { s.Draining = true })
	case 4:
		w.change(host, "is no longer drained", func(s *fs.ServerInfo) { s.Draining = false })
	case 5:
		w.change(host, "is lost", func(s *fs.ServerInfo) { s.Lost, s.Draining = true, false })
	case 6:
		down := !w.down[host]
		w.change(host, fmt.Sprint("is down: ", down), func(*fs.ServerInfo) { w.down[host] = down })
	case 7:
		w.change(host, "is full", func(s *fs.ServerInfo) { w.used[s.ID] = diskSize - 1<<10 })
	case 8:
		w.history = append(w.history, "a new leader takes over")
		w.placer.Lead()
	case 9:
		w.protect(fs.Protection{Against: []fs.FailureDomain{fs.DiskDomain, fs.NodeDomain}[w.rng.IntN(2)], Failures: 1 + w.rng.IntN(2)})
	}
}

// TestPlansConverge interrupts drains and moves at random. They must end even if hosts stay down or
// full. Once all are healthy, all data is protected.
func TestPlansConverge(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		rng := testkit.Rand(t)
		for range 400 {
			w := newModel(t, rng, rng.IntN(4) == 0, 1+rng.IntN(4))
			for range 2 + rng.IntN(12) {
				for range rng.IntN(4) {
					w.step([]time.Duration{time.Second, time.Minute, time.Hour}[rng.IntN(3)])
				}
				w.write(1 << 20)
				w.randomEvent()
			}
			w.converge()
			clear(w.down)
			clear(w.used)
			w.converge()
			w.checkSettled()
		}
	})
}

func (w *model) checkSettled() {
	w.t.Helper()
	if !slices.ContainsFunc(w.m.Servers, func(s fs.ServerInfo) bool { return !s.Lost && !s.Draining }) {
		return // there is nowhere to go
	}
	if len(writable(w.m.PGs)) == 0 {
		w.fatalf("no group is writable")
	}
	for _, pg := range w.m.PGs {
		if pg.Absent != 0 {
			w.fatalf("all hosts are up, and a group has absent members: %+v", pg)
		}
	}
	w.checkProtected()
}

// TestMoveThatIsAlreadyDone checks that a move ends whose Next equals Members, as earlier releases
// left it behind.
func TestMoveThatIsAlreadyDone(t *testing.T) {
	for _, servers := range [][]int{{1, 1, 1}, {3}} {
		ids := []fs.ServerID{1, 2, 3}
		stuck := []fs.PG{{ID: 1, Scheme: fs.Scheme{K: 2, M: 1}, Members: ids, Next: ids, Weight: 1}}
		if pg := planned(t, stuck, hostsWithDisks(servers...), testkit.Rand(t))[0]; len(pg.Next) > 0 || !pg.Writable {
			t.Errorf("%v: %+v", servers, pg)
		}
	}
}

// TestOnlyOneHostIsUp checks which groups are writable while all hosts but the first are down, both
// at once and when their disks would be replaced, and that all is mirrored after their return.
func TestOnlyOneHostIsUp(t *testing.T) {
	const none, oneCopy, twoDisks = "nothing", "one copy", "two disks"
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			disks []int
			wait  bool
			want  string
		}{
			{[]int{1, 1}, false, oneCopy}, {[]int{1, 3}, false, oneCopy},
			{[]int{3, 1}, false, twoDisks}, {[]int{3, 3}, false, twoDisks},
			{[]int{1, 1}, true, none}, {[]int{3, 3}, true, none}, {[]int{1, 1, 1}, false, none},
		} {
			w := newModel(t, testkit.Rand(t), c.wait, c.disks...)
			w.converge()
			w.down["box1"], w.down["box2"] = true, true
			for _, pass := range []time.Duration{10 * time.Second, time.Hour} {
				w.step(pass)
				got := map[string]bool{}
				for _, pg := range w.m.PGs {
					switch {
					case !pg.Writable:
					case pg.Scheme == mirror && pg.Absent == 0:
						got[twoDisks] = true
					case pg.Scheme == mirror && pg.Absent < 3 && !w.running(pg.Members[pg.Absent-1]):
						got[oneCopy] = true
					default:
						got[fmt.Sprint(pg)] = true
					}
				}
				got[none] = len(got) == 0
				if !got[c.want] || len(got) > 2 {
					t.Errorf("%+v after %v: writers get %v", c, pass, got)
				}
			}
			clear(w.down)
			w.converge()
			w.checkSettled()
			if n := endangered(w.m.PGs, hostsWithDisks(c.disks...)); n > 0 {
				t.Errorf("%+v: after the return, %d groups would lose data with one host", c, n)
			}
		}
	})
}

// TestFailedDiskIsNoOutage checks that a running host with a failed disk does not cause writes of a
// single copy.
func TestFailedDiskIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, 1, 1)
		w.step(time.Second)
		w.placer.observe([]fs.ServerStatus{{ID: 2, Failed: "input/output error"}}, false)
		if open := writable(apply(t, w.m.PGs, plan(w.survey(), w.m.PGs, w.rng))); len(open) > 0 {
			t.Errorf("writable: %+v", open)
		}
	})
}

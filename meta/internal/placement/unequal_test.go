package placement

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// A site is a model with unequal disks, whose writes, moves and rebuilds take and free space.
type site struct {
	*model
	size map[fs.ServerID]uint64
	idle map[string]float64 // of each host's CPUs; 1 unless it is set
}

// newSite returns a cluster with disks of the given sizes, by node.
func newSite(t *testing.T, rng *rand.Rand, sizes [][]uint64) *site {
	s := &site{model: newModel(t, rng, false), size: map[fs.ServerID]uint64{}, idle: map[string]float64{}}
	for _, node := range sizes {
		s.grow(node...)
	}
	s.history = append(s.history, fmt.Sprint("their sizes are ", sizes))
	return s
}

func (s *site) grow(sizes ...uint64) {
	s.join(len(sizes))
	for _, size := range sizes {
		s.size[fs.ServerID(len(s.size)+1)] = size * sizeUnit
	}
}

// fork returns a copy with a new leader, which may have heard from all nodes already.
func (s *site) fork() *site {
	o := &site{model: s.model.fork(), size: maps.Clone(s.size), idle: s.idle}
	o.used, o.down = maps.Clone(s.used), maps.Clone(s.down)
	o.placer = New(s.t.Context(), nil, s.placer.cfg)
	o.placer.Lead()
	if s.rng.IntN(2) == 0 {
		o.report()
	}
	return o
}

func (s *site) free(id fs.ServerID) uint64 { return s.size[id] - s.used[id] }

func (s *site) report() {
	var reports []fs.ServerStatus
	for _, disk := range s.m.Servers {
		idle, isSet := s.idle[disk.Node()]
		if !isSet {
			idle = 1
		}
		if id := disk.ID; s.running(id) {
			reports = append(reports,
				fs.ServerStatus{ID: id, Capacity: s.size[id], Free: s.free(id), LiveBytes: s.used[id], CPUIdle: idle})
		}
	}
	s.placer.observe(reports, false)
}

// tick lets time pass, and carries out a plan at once. It reports whether any shards have moved.
func (s *site) tick(pass time.Duration) (moved bool) {
	time.Sleep(pass)
	s.report()
	before := slices.Clone(s.m.PGs)
	s.replan()
	for i := range before {
		pg := &s.m.PGs[i]
		if len(pg.Next) > 0 {
			pg.Scheme.M += uint8(len(pg.Next) - len(pg.Members))
			pg.Members, pg.Next = pg.Next, nil
			moved = true
		}
		if !slices.Equal(pg.Members, before[i].Members) {
			s.unstore(&before[i], s.data[pg.ID])
			if !s.store(pg, s.data[pg.ID]) {
				s.fatalf("%+v has become %+v, which has no room for its data", before[i], pg)
			}
		}
	}
	return moved
}

// store takes the space for data in a group, unless some member lacks it.
func (s *site) store(pg *fs.PG, bytes uint64) bool {
	shard := bytes / uint64(pg.Scheme.K)
	if slices.ContainsFunc(pg.Members, func(id fs.ServerID) bool { return s.free(id) < shard }) {
		return false
	}
	for _, id := range pg.Members {
		s.used[id] += shard
	}
	return true
}

func (s *site) unstore(pg *fs.PG, bytes uint64) {
	for _, id := range pg.Members {
		s.used[id] -= bytes / uint64(pg.Scheme.K)
	}
}

// put writes stripes as a client does, and returns how many were taken.
func (s *site) put(stripes int) (taken int) {
	for refused := 0; taken < stripes && refused < 20; {
		g := conscience.PickPG(s.m.PGs, func(fs.PGID) int64 { return 0 }, s.rng)
		if g < 0 {
			break
		}
		pg := &s.m.PGs[g]
		for i, id := range pg.Members {
			if !s.running(id) && pg.Absent&(1<<i) == 0 {
				s.fatalf("%+v is writable, although a member is down", pg)
			}
		}
		if s.store(pg, fs.MaxStripe) {
			s.data[pg.ID] += fs.MaxStripe
			taken++
		} else {
			refused++
		}
	}
	return taken
}

// fill writes up to so many stripes, with a plan after each few, and returns how many were taken.
func (s *site) fill(stripes int) (taken int) {
	for refused := 0; taken < stripes && refused < 2; refused++ {
		s.tick(time.Second)
		s.demote()
		if n := s.put(min(stripes-taken, 32)); n > 0 {
			taken, refused = taken+n, -1
		}
	}
	return taken
}

// rebuild moves and rewrites data until that ends. It returns the bytes that still need a lost
// disk.
func (s *site) rebuild() (left uint64) {
	// A janitor that finds nothing to do asks again, by when the groups may have changed.
	for idle := 0; idle < 3; idle++ {
		if s.tick(time.Second) {
			idle = 0
		}
		s.report()
		groups := stranded(s.survey(), &s.m, s.census)
		if len(groups) == 0 {
			continue
		}

		id := groups[0]
		moved := uint64(s.put(min(4, int(s.data[id]/fs.MaxStripe)))) * fs.MaxStripe
		s.unstore(&s.m.PGs[id-1], moved)
		s.data[id] -= moved
		if moved > 0 {
			idle = 0
		}
		if s.data[id] == 0 {
			delete(s.data, id)
		}
	}

	for _, pg := range s.m.PGs {
		if slices.ContainsFunc(pg.Members, func(id fs.ServerID) bool { return s.server(id).Lost }) {
			left += s.data[pg.ID]
		}
	}
	return left
}

// mirrorable returns how many stripes fit on the running nodes as two copies, or as one on a single
// node. It is the judge's own count.
func (s *site) mirrorable() int {
	byNode := map[string]uint64{}
	for _, disk := range s.m.Servers {
		if s.running(disk.ID) {
			byNode[disk.Node()] += s.free(disk.ID) / fs.MaxStripe
		}
	}
	var total, most uint64
	for _, stripes := range byNode {
		total, most = total+stripes, max(most, stripes)
	}
	if len(byNode) == 1 {
		return int(total)
	}
	return int(min(total/2, total-most))
}

// TestUnequalClustersKeepWriting fills random clusters, and then stops and loses each node in turn.
func TestUnequalClustersKeepWriting(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		rng := testkit.Rand(t)
		for range 12 {
			sizes := make([][]uint64, 2+rng.IntN(1+rng.IntN(7)))
			for i := range sizes {
				sizes[i] = []uint64{1 + rng.Uint64N(10)}
			}
			s := newSite(t, rng, sizes)
			s.drawClasses()
			s.report()
			capacity, _ := s.placer.Space(&s.m, unadjusted)
			percent := max(rng.Uint64N(91), rng.Uint64N(91))
			s.history = append(s.history, fmt.Sprintf("they are filled to %d %%", percent))
			s.fill(int(capacity / fs.MaxStripe * percent / 100))
			s.tick(time.Second)

			shortfall, warned := protection.FindShortfall(&s.m)
			if warned && !slices.ContainsFunc(s.m.Servers, func(disk fs.ServerInfo) bool {
				return disk.Node() == shortfall.Node && s.free(disk.ID) < s.size[disk.ID]/5
			}) {
				s.fatalf("the warning names a node with room: %+v; used: %v", shortfall, s.used)
			}
			for node := range sizes {
				s.fork().checkOutage(fmt.Sprint("box", node), warned)
				s.fork().checkLoss(fmt.Sprint("box", node), warned)
			}
		}
	})
}

// someStripes is how many stripes show that writes continue.
const someStripes = 5

func (s *site) checkOutage(host string, warned bool) {
	s.change(host, "is down", func(*fs.ServerInfo) { s.down[host] = true })
	s.tick(11 * time.Second)
	if s.rng.IntN(2) == 0 {
		s.tick(time.Hour) // its shards move
	}

	hasRoom := slices.ContainsFunc(s.m.Servers, func(disk fs.ServerInfo) bool {
		return s.running(disk.ID) && s.free(disk.ID) > 2*someStripes*fs.MaxStripe
	})
	hadRoom := slices.ContainsFunc(s.m.Servers, func(disk fs.ServerInfo) bool {
		return disk.Node() == host && s.free(disk.ID) > 2*fs.MaxStripe
	})
	if s.fill(someStripes) < someStripes && (!warned || hasRoom && hadRoom) {
		s.fatalf("writes have ended; warned: %v; used: %v", warned, s.used)
	}
}

func (s *site) checkLoss(host string, warned bool) {
	s.change(host, "is lost", func(disk *fs.ServerInfo) { disk.Lost = true })
	s.report()
	s.survey()
	before, cost := s.mirrorable(), protection.CostWithout(&s.m, s.census())

	left := s.rebuild()
	capacity := int(cost.Capacity / fs.MaxStripe)
	written := s.fork().fill(capacity / 8)
	switch {
	case written < someStripes && !warned:
		s.fatalf("writes have ended without a warning; used: %v", s.used)
	case written < min(before, capacity/10)/5:
		s.fatalf("the rebuild has left room for %d of %d stripes; used: %v", written, before, s.used)
	case left > 0 && written >= capacity/8:
		s.fatalf("the rebuild has stopped with %d bytes left, although there is room; used: %v", left, s.used)
	case left > 0 && cost.Left() > cost.Capacity/5:
		s.fatalf("the rebuild has stopped with %d bytes left, although it was said to fit: %+v; used: %v", left, cost, s.used)
	}
	if left == 0 {
		return
	}

	s.grow(10, 10)
	s.grow(10, 10)
	if left := s.rebuild(); left > 0 {
		s.fatalf("%d bytes are not rebuilt after nodes were added; used: %v", left, s.used)
	}
}

// TestSuccessorOfAFullNode replaces a node of a cluster that has less free than a rebuild leaves.
func TestSuccessorOfAFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, nodes := range []int{2, 3, 4, 6} {
			s := newSite(t, testkit.Rand(t), slices.Repeat([][]uint64{{1}}, nodes))
			s.report()
			capacity, _ := s.placer.Space(&s.m, unadjusted)
			s.fill(int(capacity / fs.MaxStripe * 95 / 100))
			s.grow(1)
			s.change("box0", "is lost", func(disk *fs.ServerInfo) { disk.Lost = true })
			if left := s.rebuild(); left > 0 {
				s.fatalf("%d bytes are not rebuilt; used: %v", left, s.used)
			}
		}
	})
}

// TestScoresDecideShares gives the nodes unequal scores, and counts what their disks get. The
// expected parts of all shards are worked out by hand.
func TestScoresDecideShares(t *testing.T) {
	const size = 1000
	one, two := []uint64{size}, []uint64{size, size}
	for _, c := range []struct {
		sizes  [][]uint64
		scores []float64
		want   []float64 // percent
	}{
		{[][]uint64{one, one, one, one, one}, []float64{25, 50, 75, 100, 100}, []float64{7, 14, 21, 29, 29}},
		{[][]uint64{one, one, one, one, one, one}, []float64{25, 25, 100, 100, 100, 100}, []float64{6, 6, 22, 22, 22, 22}},
		{[][]uint64{two, two, one, one, one}, []float64{25, 25, 100, 100, 100}, []float64{12, 12, 25, 25, 25}},
		{[][]uint64{two, one, one, one, one, one}, []float64{40, 100, 100, 100, 100, 100}, []float64{14, 17, 17, 17, 17, 17}},
		// The protection leaves no choice.
		{[][]uint64{one, one, one}, []float64{25, 50, 100}, []float64{33, 33, 33}},
		// The others would fill up first.
		{[][]uint64{{2 * size}, one, one, one}, []float64{25, 100, 100, 100}, []float64{33, 22, 22, 22}},
		{[][]uint64{two, two, one, one}, []float64{25, 25, 100, 100}, []float64{33, 33, 17, 17}},
	} {
		checkShares(t, testkit.Rand(t), c.sizes, c.scores, c.want)
	}
}

// With this seed, no weights of the first groups give the two large nodes equal shares.
func TestSharesNeedAFurtherGroup(t *testing.T) {
	t.Setenv("WAKEFS_SEED", "559531754")
	one, two := []uint64{1000}, []uint64{1000, 1000}
	checkShares(t, testkit.Rand(t), [][]uint64{two, two, one, one, one}, []float64{25, 25, 100, 100, 100}, []float64{12, 12, 25, 25, 25})
}

// checkShares expects each node to get a percentage of all shards.
func checkShares(t *testing.T, rng *rand.Rand, sizes [][]uint64, scores, want []float64) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, rng, sizes)
		s.tick(time.Second)
		for node, score := range scores {
			s.idle[fmt.Sprint("box", node)] = (score - 25) / 75
		}
		for range 120 {
			s.tick(time.Second)
		}
		s.checkProtected()

		for range 40 {
			s.put(250)
			s.tick(time.Second)
		}
		got, total := make([]float64, len(sizes)), 0.0
		for _, disk := range s.m.Servers {
			var node int
			_, _ = fmt.Sscanf(disk.Node(), "box%d", &node) // join has made the name
			got[node] += float64(s.used[disk.ID])
			total += float64(s.used[disk.ID])
		}
		for node := range got {
			got[node] = math.Round(100 * got[node] / total)
		}
		if !slices.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) <= 5 }) {
			t.Errorf("nodes with the disks %v and the scores %v get %v %%, want %v", sizes, scores, got, want)
		}
	})
}

// TestDisksOfOneNodeShareBySize has a node that gets a shard of every stripe.
func TestDisksOfOneNodeShareBySize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, testkit.Rand(t), [][]uint64{{200}, {20, 200}})
		s.fill(5000)
		if part := float64(s.used[2]) / float64(s.used[1]); math.Abs(part-1.0/11) > 0.04 {
			t.Errorf("the small disk has %.2f of its node's shards", part)
		}
	})
}

// TestRestlessScoresChangeFewGroups lets the load of all nodes jump about for twenty minutes.
func TestRestlessScoresChangeFewGroups(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, testkit.Rand(t), slices.Repeat([][]uint64{{1}}, 8))
		for range 1200 {
			for node := range 8 {
				s.idle[fmt.Sprint("box", node)] = s.rng.Float64()
			}
			s.tick(time.Second)
		}

		changes := 0
		for _, pg := range s.m.PGs {
			changes += int(pg.Epoch)
		}
		t.Logf("%d groups have had %d changes", len(s.m.PGs), changes)
		if len(s.m.PGs) > 50 || changes > 600 {
			t.Error("that is too many")
		}
	})
}

package conscience

import (
	"container/heap"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// Candidate is a server that may become a member of a placement group.
type Candidate struct {
	Info  fs.ServerInfo
	Score float64 // 0 to 100; a server with 0 is never chosen
	// capacity in bytes; the weight is Score times Size, or Score alone if all sizes are 0
	Size uint64
	Free uint64 // bytes; used by Capacity, Bottlenecks and NewGroupsFor
}

func (c *Candidate) weight() float64 { return c.Score * float64(max(c.Size, 1)) }

func weightsOf(servers []Candidate) []float64 {
	weights := make([]float64, len(servers))
	for i := range servers {
		weights[i] = servers[i].weight()
	}
	return weights
}

// place chooses the members of a new placement group: K + M distinct servers, by weighted sampling
// without replacement. No failure domain at any level (zone, rack, host: the prefixes of
// ServerInfo.Domain) gets more than M members. If a level has too few domains for that, the members
// are spread over them as evenly as possible. If it has plenty, each domain gets fewer than M.
//
// keep lists members that stay, for example when a lost one is replaced. They count toward the
// domain limits and are returned first, in order.
//
// tree has the failure domains of the usable servers, and order says which server to try next. The
// error is KindUnavailable if there are too few servers.
func place(
	usable []Candidate, tree *domains, order sampleHeap, scheme fs.Scheme, keep []fs.ServerID,
) ([]fs.ServerID, error) {
	want := scheme.Shards()
	if len(usable) < want || len(keep) > want {
		return nil, fs.Errorf("place", fs.KindUnavailable, "", "%d usable chunk servers, scheme %d+%d needs %d",
			len(usable), scheme.K, scheme.M, want)
	}
	caps := tree.caps(usable, scheme, keep)

	members := append(make([]fs.ServerID, 0, want), keep...)
	used := make([]int, len(tree.size))
	for _, id := range keep {
		for i := range usable {
			if usable[i].Info.ID == id {
				tree.take(used, i)
			}
		}
	}
	// The constraints are nested (a laminar matroid), so greedy selection in any order never
	// reaches a dead end.
	for len(members) < want && order.Len() > 0 {
		i := heap.Pop(&order).(sample).server
		if slices.Contains(keep, usable[i].Info.ID) || !tree.fits(used, caps, i) {
			continue
		}
		tree.take(used, i)
		members = append(members, usable[i].Info.ID)
	}
	if len(members) < want {
		return nil, fs.Errorf("place", fs.KindUnavailable, "", "found only %d of %d members for scheme %d+%d",
			len(members), want, scheme.K, scheme.M)
	}
	return members, nil
}

// usable returns the servers that are eligible or kept. It sorts them by ID, so that the choice
// depends only on the random numbers.
func usable(servers []Candidate, keep []fs.ServerID) []Candidate {
	out := make([]Candidate, 0, len(servers))
	for _, c := range servers {
		if slices.Contains(keep, c.Info.ID) || (c.Score > 0 && !c.Info.Lost && !c.Info.Draining) {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b Candidate) int { return int(int64(a.Info.ID) - int64(b.Info.ID)) })
	return slices.CompactFunc(out, func(a, b Candidate) bool { return a.Info.ID == b.Info.ID })
}

// sampleOrder returns a weighted random permutation. Efraimidis and Spirakis ("Weighted random
// sampling with a reservoir", 2006) sort by u^(1/w), descending; this uses the equivalent −ln(u)/w,
// ascending. The result is a heap, because only a few of many elements are taken. The servers in
// first, by index, precede all others.
func sampleOrder(weights []float64, first map[int]bool, rng *rand.Rand) sampleHeap {
	l := make(sampleHeap, len(weights))
	for i, w := range weights {
		l[i] = sample{rng.ExpFloat64() / max(w, math.SmallestNonzeroFloat64), i}
		if first[i] {
			l[i].key = -1 / l[i].key
		}
	}
	heap.Init(&l)
	return l
}

type sample struct {
	key    float64
	server int
}

// sampleHeap implements heap.Interface.
type sampleHeap []sample

func (l sampleHeap) Len() int      { return len(l) }
func (l sampleHeap) Swap(i, j int) { l[i], l[j] = l[j], l[i] }
func (l sampleHeap) Less(i, j int) bool {
	return l[i].key < l[j].key || l[i].key == l[j].key && l[i].server < l[j].server
}
func (l *sampleHeap) Push(x any) { *l = append(*l, x.(sample)) }
func (l *sampleHeap) Pop() any {
	last := (*l)[len(*l)-1]
	*l = (*l)[:len(*l)-1]
	return last
}

// domains is the tree of failure domains above the servers. Domain 0 is the root.
type domains struct {
	size   []int   // servers in each domain
	level  []int   // 0 for the root, 1 for the largest domains, and so on
	parent []int   // of each domain
	of     [][]int // each server's domains from the largest down, without the root
	levels int
	// failures says how many domains of each level may fail, from level 1 on. The default is one.
	failures []int
	// loose keeps caps from going below what those failures need.
	loose bool
}

// newDomains builds the tree from the servers' domain paths. The last element of a path is the
// disk, which is the server itself and not a domain. Paths of different lengths are aligned at that
// end, so "host/disk" and "zone/rack/host/disk" have their hosts on the same level.
func newDomains(servers []Candidate) *domains {
	d := &domains{size: []int{len(servers)}, level: []int{0}, parent: []int{-1}}
	paths := make([][]string, len(servers))
	for i, c := range servers {
		p := strings.Split(strings.Trim(c.Info.Domain, "/"), "/")
		paths[i] = p[:len(p)-1]
		d.levels = max(d.levels, len(paths[i]))
	}
	index := make(map[string]int)
	d.of = make([][]int, len(servers))
	for i, p := range paths {
		at := 0
		for l := range p {
			key := strings.Join(p[:l+1], "/")
			n, ok := index[key]
			if !ok {
				n = len(d.size)
				index[key] = n
				d.size = append(d.size, 0)
				d.level = append(d.level, d.levels-len(p)+l+1)
				d.parent = append(d.parent, at)
			}
			d.size[n]++
			d.of[i] = append(d.of[i], n)
			at = n
		}
	}
	return d
}

// caps returns the maximum number of members per domain at each level: its Limit if there are
// enough domains, and otherwise the smallest number that leaves room for all members.
func (d *domains) caps(servers []Candidate, scheme fs.Scheme, keep []fs.ServerID) []int {
	want := scheme.Shards()
	limits := make([]int, d.levels+1)
	limits[0] = want
	for l := 1; l <= d.levels; l++ {
		failures := 1
		if l <= len(d.failures) {
			failures = d.failures[l-1]
		}
		limits[l] = max(1, Limit(scheme, failures))
	}
	caps := slices.Clone(limits)
	// Kept members may already exceed the limit. It then applies only to new members.
	fixed := make([]int, len(d.size))
	for i, c := range servers {
		if slices.Contains(keep, c.Info.ID) {
			d.take(fixed, i)
		}
	}
	for l := 1; l <= d.levels && d.room(fixed, caps) < want; l++ {
		caps[l] = want
	}
	for l := 1; l <= d.levels; l++ {
		if caps[l] == limits[l] {
			continue
		}
		for caps[l] = limits[l]; d.room(fixed, caps) < want; caps[l]++ {
		}
	}
	if d.loose {
		return caps
	}
	// A group with several members on one host is lost if that host and only a few more disks fail.
	// With plenty of hosts, avoiding that costs nothing. With few, the larger hosts should take
	// more members.
	// ignores the outer limits, which would hide how many smaller domains there are
	alone := slices.Clone(caps)
	for l := d.levels; l >= 1; l-- {
		for outer := range l {
			alone[outer] = math.MaxInt
		}
		for alone[l] = caps[l] - 1; alone[l] > 0 && d.room(fixed, alone) >= plenty*want; alone[l]-- {
			caps[l]--
			if d.room(fixed, caps) < want {
				caps[l]++
				break
			}
		}
		alone[l] = caps[l]
	}
	return caps
}

// plenty is the spare factor: a domain limit is tightened only if there is still room for plenty
// times the members needed.
const plenty = 4

// room returns how many members fit within caps.
func (d *domains) room(fixed, caps []int) int {
	sum := make([]int, len(d.size))
	inner := make([]int, len(d.size))
	for n := len(d.size) - 1; n >= 0; n-- {
		// Servers directly in n are those not in one of its inner domains.
		sum[n] += d.size[n] - inner[n]
		sum[n] = max(min(sum[n], caps[d.level[n]]), fixed[n])
		if p := d.parent[n]; p >= 0 {
			sum[p] += sum[n]
			inner[p] += d.size[n]
		}
	}
	return sum[0]
}

func (d *domains) fits(used, caps []int, server int) bool {
	for _, n := range d.of[server] {
		if used[n] >= caps[d.level[n]] {
			return false
		}
	}
	return true
}

func (d *domains) take(used []int, server int) {
	used[0]++
	for _, n := range d.of[server] {
		used[n]++
	}
}

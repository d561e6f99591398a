package conscience

import (
	"cmp"
	"slices"
	"sort"

	"github.com/wakefs/wakefs/fs"
)

// Capacity returns how many bytes of data fit into the free space of the servers so that they
// survive t, and how many bytes of each server are then left over. It ignores the scores.
//
// Stripes use the first of SchemesFor that the servers with room support. Placement reaches this
// figure if every group that it writes to fills the Bottlenecks.
func Capacity(servers []Candidate, t fs.Tolerance) (data uint64, left []uint64) {
	f := newFilling(servers, t)
	for _, scheme := range SchemesFor(t) {
		f.scheme = scheme
		shard := f.longestShard()
		f.take(f.root, shard, shard*uint64(scheme.Shards()))
		data += shard * uint64(scheme.K)
	}
	return data, f.free
}

// A Bottleneck is a disk, node or zone with more free space than it can use, because the others
// fill up first. Each stripe that gives it fewer shards than it may hold wastes the others' space.
type Bottleneck struct {
	Servers []fs.ServerID
	Shards  int // how many shards of a stripe it may hold
}

// FilledBy reports whether a group has as many members in the bottleneck as it may.
func (b *Bottleneck) FilledBy(members []fs.ServerID) bool {
	n := 0
	for _, id := range members {
		if slices.Contains(b.Servers, id) {
			n++
		}
	}
	return n >= b.Shards
}

// Bottlenecks returns the bottlenecks among the servers for one scheme. None contains another, and
// together they hold less than a whole stripe. A stripe that fills them all reduces Capacity by
// only its own size, wherever its other shards go.
func Bottlenecks(servers []Candidate, scheme fs.Scheme, t fs.Tolerance) (found []Bottleneck) {
	f := newFilling(servers, t)
	f.scheme = scheme
	beyond := f.longestShard() + 1
	var search func(*part)
	search = func(p *part) {
		if f.supply(p, beyond) < f.limit(p)*beyond {
			for _, inner := range p.inner {
				search(inner)
			}
			return
		}
		b := Bottleneck{Shards: int(f.limit(p))}
		for _, i := range p.servers {
			b.Servers = append(b.Servers, servers[i].Info.ID)
		}
		found = append(found, b)
	}
	search(f.root)
	return found
}

// A filling models free space as filled by one huge stripe, whose shards may be cut into pieces. A
// domain that may hold n shards of a stripe then takes at most n times the length of a shard.
type filling struct {
	root   *part
	free   []uint64 // bytes, of each server
	scheme fs.Scheme
}

// A part is the cluster, a zone, a node or a disk.
type part struct {
	failures int     // how many of its kind may fail
	inner    []*part // empty for a disk
	servers  []int   // the indexes of all its servers
}

func newFilling(servers []Candidate, t fs.Tolerance) *filling {
	f := &filling{root: &part{}, free: make([]uint64, len(servers))}
	type name struct {
		outer *part
		name  string
	}
	known := map[name]*part{}
	enter := func(outer *part, inner string, failures int) *part {
		p := known[name{outer, inner}]
		if p == nil {
			p = &part{failures: failures}
			known[name{outer, inner}] = p
			outer.inner = append(outer.inner, p)
		}
		return p
	}
	for i := range servers {
		f.free[i] = servers[i].Free
		zone := enter(f.root, servers[i].Info.Zone(), t.Zones)
		node := enter(zone, servers[i].Info.Node(), t.Nodes)
		node.inner = append(node.inner, &part{servers: []int{i}})
		node.servers, zone.servers = append(node.servers, i), append(zone.servers, i)
	}
	return f
}

func (p *part) isDisk() bool { return len(p.inner) == 0 && len(p.servers) == 1 }

// limit returns how many shards of a stripe a part may hold.
func (f *filling) limit(p *part) uint64 {
	if p.isDisk() {
		return 1
	}
	return uint64(Limit(f.scheme, p.failures))
}

// supply returns how many bytes a part can take of a stripe whose shards have the given length.
func (f *filling) supply(p *part, shard uint64) (bytes uint64) {
	if p.isDisk() {
		return min(f.free[p.servers[0]], shard)
	}
	for _, inner := range p.inner {
		bytes += f.supply(inner, shard)
	}
	return min(bytes, f.limit(p)*shard)
}

func (f *filling) fits(shard uint64) bool {
	return f.supply(f.root, shard) == shard*uint64(f.scheme.Shards())
}

// longestShard returns the greatest length of a shard that fits. The supply is concave in it, so
// all shorter ones fit too.
func (f *filling) longestShard() uint64 {
	total := uint64(0)
	for _, bytes := range f.free {
		total += bytes
	}
	bound := total / uint64(f.scheme.Shards())
	return uint64(sort.Search(int(bound), func(n int) bool { return !f.fits(uint64(n) + 1) }))
}

// room returns the free bytes of a zone, a node or a disk.
func (f *filling) room(p *part) (bytes uint64) {
	for _, i := range p.servers {
		bytes += f.free[i]
	}
	return bytes
}

// take uses up bytes of a part. Where there is a choice, it empties the smallest inner parts first,
// which leaves the least for narrower schemes.
func (f *filling) take(p *part, shard, bytes uint64) {
	if p.isDisk() {
		f.free[p.servers[0]] -= bytes
		return
	}
	smaller := func(a, b *part) int { return cmp.Compare(f.room(a), f.room(b)) }
	for _, inner := range slices.SortedStableFunc(slices.Values(p.inner), smaller) {
		taken := min(bytes, f.supply(inner, shard))
		f.take(inner, shard, taken)
		bytes -= taken
	}
}

package protection

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// A rebuild stores the data of lost and draining disks on the others. It leaves a reserve to
// writers. If it can be completed, it may take part of that reserve, and it may always take space
// that no new stripe could use.

// reserve returns how many bytes of a capacity a rebuild leaves to writers: a tenth. Small disks
// keep room for a few stripes instead.
func reserve(capacity uint64) uint64 { return max(capacity/10, min(capacity/5, 6*fs.MaxStripe)) }

// A Cost says what it means to do without some disks. Its fields are bytes of data.
type Cost struct {
	Rebuild  uint64 `json:"rebuild_bytes"`  // what has shards on those disks
	Kept     uint64 `json:"kept_bytes"`     // what all files and named snapshots take
	Capacity uint64 `json:"capacity_bytes"` // what the other disks hold with the protection
	Free     uint64 `json:"free_bytes"`     // what is free on the other disks before the rebuild
}

// CostWithout returns the cost of giving up some disks.
func CostWithout(m *fs.ClusterMap, census []fs.CensusRow, leaving ...fs.ServerID) (c Cost) {
	leaves := func(id fs.ServerID) bool { return slices.Contains(leaving, id) }
	affected := map[fs.PGID]bool{}
	for _, pg := range m.PGs {
		affected[pg.ID] = slices.ContainsFunc(pg.Members, leaves)
	}
	for i := range census {
		c.Kept += Kept(&census[i])
		if affected[census[i].PG] {
			c.Rebuild += Kept(&census[i])
		}
	}

	_, c.Capacity = CapacityWithout(m, leaving...)
	c.Free = Measure(Reclaimed(withLost(m, func(s *fs.ServerInfo) bool { return leaves(s.ID) }), census)).Free
	return c
}

// Kept returns the bytes of a row that stay when the disks fill up.
func Kept(row *fs.CensusRow) uint64 { return row.Bytes - min(row.Bytes, row.Garbage+row.History) }

// Left returns what is free after the rebuild.
func (c Cost) Left() uint64 { return c.Capacity - min(c.Kept, c.Capacity) }

// Fits reports whether the rebuild is expected to end. Writers then keep half of their reserve, or
// half of what they have if that is less.
func (c Cost) Fits() bool {
	return c.Kept <= c.Capacity && c.Left() >= min(reserve(c.Capacity), c.Free)/2
}

// A Budget is the space that rebuilds may take, beyond what the repairs and moves under way need.
type Budget struct {
	disks   []conscience.Candidate
	awaited map[fs.ServerID]uint64
	target  fs.Tolerance
	room    uint64 // the bytes of data that writers can store on the disks
	floor   uint64 // the least that must remain of room
}

// NewBudget returns the budget of a cluster. Garbage and automatic history count as free.
func NewBudget(m *fs.ClusterMap, census []fs.CensusRow) *Budget {
	var failed []fs.ServerID
	for _, s := range down(m) {
		failed = append(failed, s.ID)
	}
	cost := CostWithout(m, census, failed...)

	b := &Budget{disks: working(Reclaimed(m, census), freeBytes)}
	b.floor = reserve(cost.Capacity) + fs.MaxStripe // rewriting stops with the stripe that crosses it
	if cost.Fits() {
		b.floor = min(b.floor, cost.Left()/4*3) // packing is not perfect
	}

	b.awaited = awaitedBytes(m, census)
	for i := range b.disks {
		disk := &b.disks[i]
		disk.Free -= min(disk.Free, b.awaited[disk.Info.ID])
	}
	b.target = Target(m.Protection, infos(b.disks))
	b.room, _ = conscience.Capacity(b.disks, b.target)
	return b
}

// awaitedBytes returns how many bytes of shards the report of each disk has yet to show. Repairs
// and moves will store them, or have done so since: a report is older than the census.
func awaitedBytes(m *fs.ClusterMap, census []fs.CensusRow) map[fs.ServerID]uint64 {
	lacking, due := map[fs.ServerID]uint64{}, map[fs.ServerID]uint64{}
	eachReadable(m, NewLayout(m), census, func(pg *fs.PG, row *fs.CensusRow) {
		k := uint64(pg.Scheme.K)
		for i, id := range pg.Members {
			if row.Missing&(1<<i) == 0 {
				due[id] += row.Bytes / k
			} else {
				lacking[id] += Kept(row) / k
			}
		}
		for _, id := range pg.Next {
			if !slices.Contains(pg.Members, id) {
				lacking[id] += Kept(row) / k
			}
		}
	})

	for i := range m.Status {
		id := m.Servers[i].ID
		lacking[id] += due[id] - min(due[id], m.Status[i].LiveBytes)
	}
	return lacking
}

// eachReadable calls f for the rows whose stripes are not lost.
func eachReadable(m *fs.ClusterMap, layout Layout, census []fs.CensusRow, f func(*fs.PG, *fs.CensusRow)) {
	groups := make(map[fs.PGID]*fs.PG, len(m.PGs))
	for i := range m.PGs {
		groups[m.PGs[i].ID] = &m.PGs[i]
	}
	for i := range census {
		row := &census[i]
		if pg := groups[row.PG]; pg != nil && row.Stripes > 0 && !layout.HasLost(pg, row.Missing) {
			f(pg, row)
		}
	}
}

// Headroom returns how many bytes of data may be rewritten.
func (b *Budget) Headroom() uint64 { return b.room - min(b.room, max(b.floor, fs.MaxStripe)) }

// Allows reports whether a disk has room for so many bytes of shards, and writers can spare it.
func (b *Budget) Allows(id fs.ServerID, bytes uint64) bool {
	i := b.index(id)
	if i < 0 || b.disks[i].Free < bytes {
		return false
	}
	// No byte of a shard stands for more bytes of data than the widest scheme has data shards.
	if bytes*uint64(conscience.SchemesFor(b.target)[0].K) <= b.Headroom() {
		return true
	}

	disks := slices.Clone(b.disks)
	disks[i].Free -= bytes
	room, _ := conscience.Capacity(disks, b.target)
	return room >= min(b.floor, b.room)
}

// Take records that a disk is going to get so many bytes of shards.
func (b *Budget) Take(id fs.ServerID, bytes uint64) {
	if i := b.index(id); i >= 0 && bytes > 0 {
		b.disks[i].Free -= min(b.disks[i].Free, bytes)
		b.awaited[id] += bytes
		b.room, _ = conscience.Capacity(b.disks, b.target)
	}
}

// Awaited returns at most how many bytes of shards a disk is yet to get.
func (b *Budget) Awaited(id fs.ServerID) uint64 { return b.awaited[id] }

func (b *Budget) index(id fs.ServerID) int {
	return slices.IndexFunc(b.disks, func(c conscience.Candidate) bool { return c.Info.ID == id })
}

// ToRebuild returns, by group, the bytes of data that no repair in place can make whole: they have
// shards on a disk that leaves, miss shards that a full disk cannot take, or are below the target
// since a disk was lost. repairing says that other missing shards can be repaired.
func ToRebuild(m *fs.ClusterMap, census []fs.CensusRow) (bytes map[fs.PGID]uint64, repairing bool) {
	layout, target := NewLayout(m), Target(m.Protection, m.Servers)
	full := map[fs.ServerID]bool{}
	for _, disk := range working(m, freeBytes) {
		full[disk.Info.ID] = IsFull(disk.Free)
	}
	isLost := func(id fs.ServerID) bool { return layout.servers[id] != nil && layout.servers[id].Lost }
	leaves := func(id fs.ServerID) bool {
		return isLost(id) || layout.servers[id] != nil && layout.servers[id].Draining
	}

	bytes = map[fs.PGID]uint64{}
	eachReadable(m, layout, census, func(pg *fs.PG, row *fs.CensusRow) {
		blocked := row.Missing & mask(pg, func(id fs.ServerID) bool { return full[id] })
		weakened := slices.ContainsFunc(pg.Past, isLost) && !layout.Meets(pg, target)
		if blocked != 0 || weakened || slices.ContainsFunc(pg.Members, leaves) {
			bytes[pg.ID] += row.Bytes
		}
		repairing = repairing || row.Missing&^blocked&^layout.Unavailable(pg) != 0
	})
	return bytes, repairing
}

//go:build sim

package node

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// The judge decides what the data survives. From the metadata it takes only which stripes are live
// and how many shards each needs. Where the shards are, it reads from the simulated disks, and
// which disk is in which machine, it knows from the operator.

// hardwareLog records when the operator changes disks or nodes.
type hardwareLog struct {
	changing int // changes under way
	changed  time.Time
	policy   admin.ProtectRequest // zero until it is changed
	vacated  map[*machine]int     // the bay that is being emptied, or wholeNode
}

func (s *simulation) policy() admin.ProtectRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.hardware.policy, admin.ProtectRequest{Against: "node", Failures: 1})
}

func (s *simulation) setPolicy(q admin.ProtectRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hardware.policy = q
}

// hardwareNoticed is how long the status may take to notice a change of the hardware.
const hardwareNoticed = 5 * time.Second

// changeHardware suspends the judge until done is called.
func (s *simulation) changeHardware() (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hardware.changing++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.hardware.changing--
		s.hardware.changed = time.Now()
	}
}

// hardwareSettled reports whether a status that was requested at asked must know the hardware as it
// is now.
func (s *simulation) hardwareSettled(asked time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hardware.changing == 0 && asked.Sub(s.hardware.changed) >= hardwareNoticed
}

func (s *simulation) awaitSettledHardware() {
	for !s.hardwareSettled(time.Now()) {
		time.Sleep(time.Second)
	}
}

// judgedStatus runs `wakefs status`. If that says healthy, each stripe that was live before and
// still is must survive the failures of the policy, as long as one disk, node or zone is left.
func (s *simulation) judgedStatus(p *process) (admin.Status, error) {
	before, listErr := liveStripes(p)
	asked := time.Now()
	st, err := command[admin.Status](p, "status", struct{}{})
	if err != nil || listErr != nil || !st.Healthy || !s.hardwareSettled(asked) {
		return st, err
	}
	exposed := s.exposedStripes(before)
	if len(exposed) == 0 {
		return st, nil
	}
	after, listErr := liveStripes(p)
	maps.DeleteFunc(exposed, func(id fs.StripeID, _ string) bool { return after[id] != before[id] })
	if listErr == nil && len(exposed) > 0 {
		first := slices.Min(slices.Collect(maps.Keys(exposed)))
		s.fatalf("%s reports a healthy cluster, but %d of %d stripes are exposed: %s; the groups are %v",
			p.addr, len(exposed), len(before), exposed[first], st.Groups)
	}
	return st, nil
}

// liveStripe is what it takes to read a stripe: k shards of its group.
type liveStripe struct {
	pg fs.PGID
	k  int
}

func liveStripes(p *process) (map[fs.StripeID]liveStripe, error) {
	ctx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
	defer cancel()
	stripes, err := p.node.session.Stripes(ctx, fs.AllStripes, 0, 1<<20)
	if err != nil {
		return nil, err
	}
	cluster, err := p.node.session.ClusterMap(ctx)
	live := make(map[fs.StripeID]liveStripe)
	for _, stripe := range stripes {
		i := slices.IndexFunc(cluster.PGs, func(pg fs.PG) bool { return pg.ID == stripe.PG })
		if stripe.Live > 0 && i >= 0 {
			live[stripe.ID] = liveStripe{stripe.PG, int(cluster.PGs[i].Scheme.K)}
		}
	}
	return live, err
}

// A domain is a disk, a node or a zone.
type domain struct {
	name  string
	disks []*disk.Mem
}

// domains returns the disks, then the nodes and the zones if the policy is against those. It leaves
// out what the operator is emptying.
func (s *simulation) domains() [][]domain {
	var disks, nodes, zones []domain
	for i, x := range s.nodes() {
		node := domain{name: fmt.Sprint("node ", i)}
		if p := x.proc.Load(); p != nil {
			node.name = p.addr
		}
		for j, d := range x.bays() {
			if d != nil && !s.isVacated(x, j) {
				disks = append(disks, domain{fmt.Sprintf("disk %d of %s", j, node.name), []*disk.Mem{d}})
				node.disks = append(node.disks, d)
			}
		}
		if len(node.disks) == 0 {
			continue
		}
		nodes = append(nodes, node)
		zone := slices.IndexFunc(zones, func(z domain) bool { return z.name == "zone "+x.zone })
		if zone < 0 {
			zone, zones = len(zones), append(zones, domain{name: "zone " + x.zone})
		}
		zones[zone].disks = append(zones[zone].disks, node.disks...)
	}
	levels := map[string]int{"disk": 1, "node": 2, "zone": 3}
	return [][]domain{disks, nodes, zones}[:levels[s.policy().Against]]
}

// shardSet has a bit for each index of a shard. The Index of its keys is zero.
type shardSet map[fs.ShardAddr]uint32

// exposedStripes describes each stripe that the policy's failures can make unreadable.
func (s *simulation) exposedStripes(live map[fs.StripeID]liveStripe) map[fs.StripeID]string {
	levels, shards := s.domains(), make(map[*disk.Mem]shardSet)
	for _, d := range levels[0] {
		shards[d.disks[0]] = shardsOn(d.disks[0])
	}
	exposed := make(map[fs.StripeID]string)
	for id, stripe := range live {
		for _, domains := range levels {
			var holders []holder
			for _, d := range domains {
				h := holder{name: d.name}
				for _, mem := range d.disks {
					h.indexes |= shards[mem][fs.ShardAddr{PG: stripe.pg, Stripe: id}]
				}
				if h.indexes != 0 {
					holders = append(holders, h)
				}
			}
			lost, left := worstLoss(holders, min(s.policy().Failures, len(domains)-1))
			if left < stripe.k {
				exposed[id] = fmt.Sprintf("without %q, stripe %d of group %d has %d of the %d shards that it needs",
					lost, id, stripe.pg, left, stripe.k)
			}
		}
	}
	return exposed
}

// A holder is a domain with some shards of one stripe.
type holder struct {
	name    string
	indexes uint32
}

// worstLoss tries all ways to lose up to n holders, and returns the one that leaves the fewest
// distinct shards.
func worstLoss(holders []holder, n int) (lost []string, left int) {
	var all uint32
	for _, h := range holders {
		all |= h.indexes
	}
	left = bits.OnesCount32(all)
	for i := 0; n > 0 && i < len(holders); i++ {
		others, fewer := worstLoss(slices.Concat(holders[:i], holders[i+1:]), n-1)
		if fewer < left {
			lost, left = append(others, holders[i].name), fewer
		}
	}
	return lost, left
}

// shardsOn reads the headers in a disk's segments, as chunks/segment/FORMAT.md describes them. A
// deleted shard counts until its space is reclaimed. Compaction copies records to later segments,
// so reading the segments in order misses none.
func shardsOn(d *disk.Mem) shardSet {
	found := make(shardSet)
	for last := ""; ; {
		list, _ := d.ReadDir(".") // the root always exists
		list = slices.DeleteFunc(list, func(e disk.Info) bool { return !strings.HasSuffix(e.Name, ".seg") || e.Name <= last })
		if len(list) == 0 {
			return found
		}
		for _, e := range list {
			last = e.Name
			if f, err := disk.Open(d, e.Name); err == nil {
				readRecords(f, found)
				_ = f.Close() // nothing was written
			}
		}
	}
}

func readRecords(f disk.File, found shardSet) {
	const headerLen, blockLen, kindShard = 64, 16 << 10, 1
	le, castagnoli := binary.LittleEndian, crc32.MakeTable(crc32.Castagnoli)
	h := make([]byte, headerLen)
	for off := int64(headerLen); ; off += headerLen {
		if _, err := f.ReadAt(h, off); err != nil {
			return
		}
		if string(h[:4]) != "wkR1" || crc32.Checksum(h[:60], castagnoli) != le.Uint32(h[60:]) {
			continue
		}
		if h[5] == kindShard {
			found[fs.ShardAddr{PG: fs.PGID(le.Uint32(h[8:])), Stripe: fs.StripeID(le.Uint64(h[16:]))}] |= 1 << h[6]
		}
		data := int64(le.Uint32(h[12:]))
		sums := (data + blockLen - 1) / blockLen * 4
		off += (data + sums + headerLen - 1) / headerLen * headerLen
	}
}

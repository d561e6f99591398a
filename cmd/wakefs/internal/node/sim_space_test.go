//go:build sim

package node

import (
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// fileBudget limits the bytes of all files with a contentOf, so that most clusters have room.
const fileBudget = 8 << 20

// affords reports whether the users may still write a file with contentOf(name). Files of a few
// bytes are always allowed, so that the work goes on.
func (s *simulation) affords(name string) bool {
	n := int64(len(contentOf(name)))
	if n < 1<<10 || s.spent.Add(n) <= fileBudget {
		return true
	}
	s.spent.Add(-n)
	return false
}

// wholeNode stands for all bays of a machine.
const wholeNode = -1

// vacate records that the operator is emptying a bay, until done is called.
func (s *simulation) vacate(x *machine, bay int) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hardware.vacated[x] = bay
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.hardware.vacated, x)
	}
}

func (s *simulation) isVacated(x *machine, bay int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	vacated, ok := s.hardware.vacated[x]
	return ok && (vacated == bay || vacated == wholeNode)
}

// spaceIsTaken reports whether what the users keep may explain a lack of space. Each named snapshot
// may keep a whole volume. Reserves take up to 30 % of a small disk, and data is moved only into
// the first 80 % of the rest.
func (s *simulation) spaceIsTaken() bool {
	kept := s.spent.Load() + (1+s.named.Load())*volumeSize
	return kept > s.mirroredCapacity()*70/100*80/100
}

// mirroredCapacity returns how many bytes fit on the disks as whole copies, which is the least
// economical way to meet the policy.
func (s *simulation) mirroredCapacity() int64 {
	capacity := 1 << 40
	for _, domains := range s.domains() {
		copies := min(s.policy().Failures+1, len(domains))
		capacity = sort.Search(capacity, func(bytes int) bool {
			room := 0
			for _, d := range domains {
				room += min(int(sizeOf(d.disks...)), bytes)
			}
			return room < copies*bytes
		})
	}
	return int64(capacity)
}

// logPlacement prints the leader's disks, and the groups that have data or get some.
func (s *simulation) logPlacement() {
	for _, p := range s.running() {
		if p.node == nil || !p.node.meta.Leads() {
			continue
		}
		m, mapErr := p.node.session.ClusterMap(p.ctx)
		census, censusErr := p.node.meta.Census()
		s.logf("%s leads; reclaiming: %v; errors: %v, %v", p.addr, m.Reclaiming, mapErr, censusErr)
		for i, st := range m.Status {
			d := m.Servers[i]
			s.logf("disk %d of %s: %d KiB free, %d KiB stored; draining: %v, lost: %v, failed: %q",
				d.ID, d.Addr, st.Free>>10, st.LiveBytes>>10, d.Draining, d.Lost, st.Failed)
		}
		for _, pg := range m.PGs {
			rows := slices.DeleteFunc(slices.Clone(census), func(r fs.CensusRow) bool { return r.PG != pg.ID })
			if pg.Writable || len(rows) > 0 {
				s.logf("group %v has %v", pg, rows)
			}
		}
	}
}

// awaitHealth waits until the cluster is healthy, and the judge agrees.
func (o operator) awaitHealth() {
	o.untilWithRoom("the cluster is healthy", func() error {
		o.awaitSettledHardware()
		return o.healthy()
	})
}

// untilWithRoom is like until, but adds a disk whenever the status rightly reports a lack of space.
func (o operator) untilWithRoom(what string, f func() error) {
	o.until(what, func() error {
		err := f()
		if err != nil && (o.spaceIsTaken() || o.reportsLeftOvers()) && o.reportsMissingSpace() {
			o.enlargeSmallestNode()
		}
		return err
	})
}

// reportsLeftOvers reports whether the status names left-over shards, and a disk was exchanged or
// has been away for long enough to have some. They stay for a day.
func (o operator) reportsLeftOvers() bool {
	wasReplaced := func(r *faultRecord) bool {
		return (r.kind == unreachable || r.kind == diskError) && r.to.Sub(r.from) >= o.movesAfter
	}
	if !o.brokeDisk && !o.hadFault(o.begun, wasReplaced) {
		return false
	}
	st, _ := ask[admin.Status](o, "status", struct{}{})
	return strings.Contains(fmt.Sprint(st.Remarks), "left over from an outage")
}

func (o operator) reportsMissingSpace() bool {
	st, _ := ask[admin.Status](o, "status", struct{}{})
	full := slices.ContainsFunc(st.Problems, func(p admin.Problem) bool { return p.Kind == admin.ProblemDiskFull })
	return full || st.Protection != nil && st.Protection.Stalled
}

func (o operator) enlargeSmallestNode() {
	var smallest *machine
	for _, x := range o.nodes() {
		if !o.isVacated(x, len(x.bays())) && (smallest == nil || sizeOf(x.disks()...) < sizeOf(smallest.disks()...)) {
			smallest = x
		}
	}
	if x := o.pickMachine(o.rng, func(x *machine) bool { return x == smallest }); x != nil {
		defer x.busy.Unlock()
		o.logf("the status reports a lack of space")
		o.plug(x, newDisk(o.rng, 90))
	}
}

// fill writes what df calls free on a healthy cluster, and deletes it again.
func (o operator) fill() {
	const piece, margin, most = 2 << 20, 1 << 20, 200 << 20
	o.whenHealthy(func() {
		p := o.anyNode(o.rng)
		space, err := p.node.session.StatFS(p.ctx)
		o.must("df on "+p.addr, err)
		if space.Free > most { // that would take too long
			return
		}
		o.logf("%s fills the %d MiB that df calls free", p.addr, space.Free>>20)
		defer o.expect("the disks are filled and emptied")()
		data, files := filled(piece, 2), int(max(space.Free, margin)-margin)/piece
		for i := range files {
			err := p.files.WriteFile(p.ctx, &fs.Cred{}, fmt.Sprint("/filler", i), data, 0o666)
			o.must(fmt.Sprintf("writing after %d of the %d MiB that df promised", i*piece>>20, space.Free>>20), err)
		}
		for i := range files {
			_, err := p.files.Unlink(p.ctx, &fs.Cred{}, fs.RootIno, fmt.Sprint("filler", i), false)
			o.must("deleting a filler", err)
		}
		o.must("deleting the fillers", syncAll(p.ctx, p.files))
		o.until("df shows the space of the fillers again", func() error {
			now, err := p.node.session.StatFS(p.ctx)
			if err == nil && now.Free < space.Free*9/10 {
				err = fmt.Errorf("%d of %d bytes are free", now.Free, space.Free)
			}
			return err
		})
	})
}

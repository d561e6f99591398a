//go:build sim

package node

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A drillSite restores points, one at a time, after the cluster has stopped.
type drillSite struct {
	*offsiteKeeper
	addr string
}

// restoreAll restores every point that the bucket keeps. Most points from the time of the faults
// have been pruned, but their packs must stay for a week, so it also brings some of those back.
func (d drillSite) restoreAll(b *faultyBucket, newest string) {
	points := b.points()
	if slices.Max(points) != newest {
		d.fatalf("the last sync made point %s, but the bucket has %q", newest, points)
	}
	seen := d.witness.allPoints()
	pruned := slices.Sorted(maps.Keys(seen))
	pruned = slices.DeleteFunc(pruned, func(point string) bool { return point > newest || slices.Contains(points, point) })
	d.rng.Shuffle(len(pruned), func(i, j int) { pruned[i], pruned[j] = pruned[j], pruned[i] })
	revived, damages := 20, 4
	if d.quick {
		revived, damages = lighter(3, 0), lighter(2, 1)
	}
	for _, point := range pruned[:min(revived, len(pruned))] {
		b.store(pointFolder+point, seen[point].object)
		d.witness.count("pruned points restored", 1)
	}
	needs := make(map[string]pointNeeds)
	for _, point := range b.points() {
		needs[point] = d.browse(b, point)
	}
	d.refill(b, pick(d.rng, b.points()...))
	for _, i := range d.rng.Perm(len(objectDamages))[:damages] {
		point := pick(d.rng, b.points()...)
		d.restoreDamaged(b, point, needs[point], objectDamages[i])
	}
}

// newMachine returns a machine whose disks are unlike any of the cluster's.
func (d drillSite) newMachine(b *faultyBucket, disks int) *machine {
	x := &machine{s: d.simulation, addr: d.addr, data: disk.NewMem(), restoredFrom: b}
	x.data.SetCapacity(dataCapacity)
	x.skew.Store(b.skew.Load())
	var bays []*disk.Mem
	for range disks {
		bays = append(bays, newDisk(d.rng, 500, 800))
	}
	x.setBays(bays)
	return x
}

func (d drillSite) reader(x *machine, p *process) *offsite.Reader {
	r, err := offsite.NewReader(d.recovery, x.bucketDialer(p), func(*admin.OffsiteProgress) {})
	d.must("opening the off-site copy", err)
	return r
}

// restoreOn runs `wakefs restore --offsite`.
func (d drillSite) restoreOn(x *machine, o OffsiteRestore) error {
	defer d.expect("point " + o.Point + " is restored")()
	return x.offline(func(p *process) error {
		cfg := p.config()
		point, err := (&OffsiteCopy{d.reader(x, p)}).Restore(p.ctx, &cfg, o)
		if point.Lost > 0 {
			d.fatalf("point %s lacks %d stripes, but the cluster has lost none", o.Point, point.Lost)
		}
		return err
	})
}

// startAndCompare starts a restored node, and compares its files with the ledger.
func (d drillSite) startAndCompare(x *machine, point, damaged string) *comparison {
	d.must("the node from point "+point+" does not start", x.start("", ""))
	c := &comparison{
		s: d.simulation, p: x.proc.Load(), what: "point " + point, damaged: damaged,
		moments: d.witness.allPoints()[point].taken,
	}
	c.run()
	return c
}

// pointNeeds is what was read of the packs to restore a point, and to compare its files.
type pointNeeds struct{ metadata, data []objectRange }

// browse checks a point whose data stays in the bucket.
func (d drillSite) browse(b *faultyBucket, point string) (needs pointNeeds) {
	x := d.newMachine(b, 1)
	b.takeReads()
	d.must("restoring point "+point, d.restoreOn(x, OffsiteRestore{Point: point, Browse: true}))
	needs.metadata = b.takeReads()
	d.startAndCompare(x, point, "")
	needs.data = b.takeReads()
	x.stop()
	d.witness.count("points restored", 1)
	return needs
}

// refill checks a point during its refill and, after a power cut in that, without the bucket.
func (d drillSite) refill(b *faultyBucket, point string) {
	x := d.newMachine(b, lighter(pick(d.rng, 1, 2, 3, maxDisks+1), 2))
	d.logf("point %s is refilled onto %s", point, describe(x.disks()))
	d.must("restoring point "+point, d.restoreOn(x, OffsiteRestore{Point: point}))
	b.set(bucketSlow)
	d.must("the restored node does not start", x.start("", ""))
	time.Sleep(upTo(d.rng, 6*time.Second))
	x.kill(d.rng)
	p := d.startAndCompare(x, point, "").p
	b.set(bucketFlaky)
	d.until("point "+point+" is refilled", func() error {
		st, err := command[admin.Status](p, "status", struct{}{})
		// It is late until it takes the copy over.
		unhealthy := slices.ContainsFunc(st.Problems, func(p admin.Problem) bool { return p.Kind != admin.ProblemOffsiteLate })
		if err == nil && (unhealthy || st.Offsite == nil || st.Offsite.RefillStripes > 0) {
			err = fmt.Errorf("the problems are %q, and the copy is %+v", st.Problems, st.Offsite)
		}
		return err
	})
	x.stop() // empties the caches
	b.set(bucketDown)
	c := d.startAndCompare(x, point, "")
	d.witness.count("volumes in snapshots", c.checkPastVolumes())
	d.until("fsck finds nothing in point "+point, func() error { return d.intactOn(c.p) })
	x.stop()
	b.set(bucketHealthy)
	d.witness.count("points refilled", 1)
}

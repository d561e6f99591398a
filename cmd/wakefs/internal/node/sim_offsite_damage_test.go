//go:build sim

package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// An objectDamage returns what becomes of an object, given an offset that is needed and another
// object of the same folder.
type objectDamage struct {
	name  string
	apply func(own []byte, needed int, other []byte) []byte
}

var objectDamages = []objectDamage{
	{"missing", func([]byte, int, []byte) []byte { return nil }},
	{"truncated", func(own []byte, needed int, _ []byte) []byte { return own[:needed] }},
	{"exchanged", func(_ []byte, _ int, other []byte) []byte { return other }},
	{"altered", func(own []byte, needed int, _ []byte) []byte {
		own[needed] ^= 1
		return own
	}},
}

func namesDamage(err error, object string) bool {
	return fs.KindOf(err) == fs.KindCorrupt && strings.Contains(err.Error(), object)
}

// restoreDamaged harms an object that a point needs. The restore or some read must fail and name
// the object, and all that can be read must be right.
func (d drillSite) restoreDamaged(b *faultyBucket, point string, needs pointNeeds, how objectDamage) {
	ranges := map[string][]objectRange{
		"point":    {{name: pointFolder + point, len: len(b.load(pointFolder + point))}},
		"metadata": needs.metadata,
		"data":     needs.data,
	}
	part := pick(d.rng, "point", "metadata", "data", "data")
	victim := pick(d.rng, ranges[part]...)
	needed := victim.off + d.rng.IntN(victim.len)
	if part == "metadata" { // such a read may span bytes that are not needed
		needed = victim.off + victim.len - 1
	}
	folder, _, _ := strings.Cut(victim.name, "/")
	others := slices.DeleteFunc(b.names(folder), func(name string) bool { return name == victim.name })
	d.logf("%s is %s, and has the %s of %s", victim.name, how.name, part, point)
	d.witness.count(how.name+" "+part, 1)
	defer b.store(victim.name, b.load(victim.name))
	b.store(victim.name, how.apply(b.load(victim.name), needed, b.load(pick(d.rng, others...))))

	x := d.newMachine(b, 1)
	err := d.restoreOn(x, OffsiteRestore{Point: point, Browse: true})
	if part == "point" && how.name == "missing" { // it is like one that was pruned
		if err == nil || !strings.Contains(err.Error(), point) {
			d.fatalf("the restore of the missing point %s returns: %v", point, err)
		}
		return
	}
	d.checkVerdict(x, point, victim.name)
	if namesDamage(err, victim.name) {
		return
	}
	d.must("the restore does not name "+victim.name, err)
	if d.startAndCompare(x, point, victim.name).refused == 0 {
		d.fatalf("point %s is read without an error, although %s is %s", point, victim.name, how.name)
	}
	x.stop()
}

// checkVerdict runs `wakefs offsite verify`, which must name the damaged object and no other.
func (d drillSite) checkVerdict(x *machine, point, damaged string) {
	d.must("verifying point "+point, x.offline(func(p *process) error {
		verdict, err := d.reader(x, p).Verify(p.ctx, point, disk.NewMem())
		unrelated := func(problem string) bool { return !strings.Contains(problem, damaged) }
		named := len(verdict.Problems) > 0 && !slices.ContainsFunc(verdict.Problems, unrelated)
		if err == nil && (!verdict.Damaged || !named) {
			err = fmt.Errorf("%s is damaged, and the verdict is %+v", damaged, verdict)
		}
		return err
	}))
}

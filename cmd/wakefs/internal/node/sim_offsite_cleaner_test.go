//go:build sim

package node

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// The files that are written after a round has sent its backlog, and before its cut.
const (
	movedFile    = "/moved"    // by the cleaner, after the cut
	replacedFile = "/replaced" // by a user, after the cut
)

const enlargedDisk = 2 << 30 // bytes

// syncWhileCleaning makes a point whose newest stripes die between its cut and their upload, which
// random faults seldom achieve. Its writes run while the round is stalled, and so cannot have
// waited for the bucket.
func (k *offsiteKeeper) syncWhileCleaning() (point string) {
	defer k.expect("a point is made while the cleaner works")()
	k.setOffsite(admin.OffsiteRequest{Every: time.Hour, Keep: time.Hour})
	k.enlargeDisks()
	k.sync(false) // no other round is due after this one
	nodes := k.nodes()
	leader := nodes[slices.IndexFunc(nodes, (*machine).leads)].proc.Load()
	p := pick(k.rng, k.running()...)

	afterCut := func() {
		k.writePromptly(p, replacedFile, 200<<10)
		k.provokeCleaner(leader)
		time.Sleep(3 * time.Second) // dead stripes would be deleted by now
	}
	beforeCut := func() {
		k.writePromptly(p, replacedFile, 300<<10)
		k.writeMostlyGarbage(p)
		leader.data.Add(disk.Fault{Op: disk.OpRead, Path: "meta/cut/*", Count: 1, Hook: afterCut})
	}
	k.writePromptly(p, "/backlog", 200<<10)
	k.bucket.beforePut.Store(&beforeCut)
	point = k.sync(false)
	if k.witness.count("moves during a cut", 0) == 0 {
		k.fatalf("the round has not read its cut")
	}
	return point
}

// fetchMovedFile checks that every node finds movedFile in the bucket, although no round has sent
// the stripe that the cleaner has moved it to.
func (k *offsiteKeeper) fetchMovedFile() {
	for _, x := range k.nodes() {
		p := x.proc.Load()
		want, err := readFile(p.ctx, p.files, movedFile)
		k.must("reading "+movedFile, err)
		e := k.extentOf(p, movedFile)
		got := make([]byte, e.Len)
		k.must(x.addr+" cannot fetch "+movedFile, p.node.offsite.Fetch(p.ctx, e.Stripe, int(e.StripeOff), got))
		if !bytes.HasPrefix(want, got) {
			k.fatalf("%s fetches other data than %s has", x.addr, movedFile)
		}
	}
}

// writePromptly writes a file that does not compress, and returns its content.
func (k *offsiteKeeper) writePromptly(p *process, name string, size int) []byte {
	data := slices.Concat(telltale, noiseOf(fmt.Sprint(name, size), size))
	change := k.ledger.beginFile(name, data)
	k.must("writing "+name, p.files.WriteFile(p.ctx, &fs.Cred{}, name, data, 0o666))
	change.ack()
	if took := time.Since(change.during.from); took > 2*time.Second {
		k.fatalf("writing %s on a healthy cluster took %v", name, took)
	}
	return data
}

// writeMostlyGarbage leaves movedFile in a stripe that is worth cleaning.
func (k *offsiteKeeper) writeMostlyGarbage(p *process) {
	const left = 100 << 10
	data := k.writePromptly(p, movedFile, 8*left)
	a, err := p.files.Resolve(p.ctx, movedFile, true)
	k.must("looking up "+movedFile, err)
	change := k.ledger.begin(string(data[:left]), movedFile)
	_, err = p.files.SetAttr(p.ctx, &fs.Cred{}, &fs.SetAttr{Ino: a.Ino, Set: fs.SetSize, Size: left})
	k.must("truncating "+movedFile, errors.Join(err, syncAll(p.ctx, p.files)))
	change.ack()
}

// enlargeDisks makes room between the free space at which the cleaner starts, a tenth of a disk,
// and that at which a hold is evicted, a twentieth. On a small disk, one stripe is more than that.
func (k *offsiteKeeper) enlargeDisks() {
	for _, x := range k.nodes() {
		for _, d := range x.disks() {
			d.SetCapacity(enlargedDisk)
		}
	}
	k.until("the leader knows the new size of the disks", func() error {
		for _, st := range k.clusterMap(k.anyNode(k.rng)).Status {
			if st.Capacity < enlargedDisk/2 && k.diskOf(st.ID) != nil {
				return fmt.Errorf("one is %+v", st)
			}
		}
		return nil
	})
}

// provokeCleaner keeps a disk of movedFile short of space until the file is in another stripe.
func (k *offsiteKeeper) provokeCleaner(p *process) {
	old := k.extentOf(p, movedFile)
	m := k.clusterMap(p)
	group := m.PGs[slices.IndexFunc(m.PGs, func(pg fs.PG) bool { return pg.ID == old.PG })]
	st := m.Status[slices.IndexFunc(m.Status, func(st fs.ServerStatus) bool { return st.ID == group.Members[0] })]
	k.logf("disk %d runs short of space during a cut", st.ID)
	d := k.diskOf(st.ID)
	d.SetForeign(int64(st.Free - st.Capacity*7/100))
	defer d.SetForeign(0)
	for k.extentOf(p, movedFile).Stripe == old.Stripe {
		time.Sleep(100 * time.Millisecond)
	}
	k.witness.count("moves during a cut", 1)
}

func (k *offsiteKeeper) clusterMap(p *process) fs.ClusterMap {
	m, err := p.node.session.ClusterMap(p.ctx)
	k.must("reading the cluster map", err)
	return m
}

func (k *offsiteKeeper) extentOf(p *process, name string) fs.Extent {
	a, err := p.files.Resolve(p.ctx, name, true)
	k.must("looking up "+name, err)
	_, extents, err := p.node.session.Extents(p.ctx, a.Ino, 0, 1)
	k.must("locating "+name, err)
	return extents[0]
}

// diskOf returns nil for a disk that no node uses.
func (k *offsiteKeeper) diskOf(server fs.ServerID) *disk.Mem {
	for _, x := range k.nodes() {
		for bay, d := range x.bays() {
			if d != nil && k.diskAt(x, bay) == fmt.Sprint(server) {
				return d
			}
		}
	}
	return nil
}

//go:build sim

package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// maxDisks limits the disks that a node starts with or is given.
const maxDisks = 6

func newDisk(rng *rand.Rand, sizes ...int64) *disk.Mem {
	d := disk.NewMem()
	d.SetCapacity(pick(rng, sizes...) << 20)
	return d
}

// newDisks returns one to six unequal disks, with 60 MiB or more in all.
func newDisks(rng *rand.Rand) []*disk.Mem {
	n := lighter(pick(rng, 1, 1, 1, 2, 2, 3, 3, 4, maxDisks), 2)
	if n == 1 {
		return []*disk.Mem{newDisk(rng, 60, 90)}
	}
	disks := make([]*disk.Mem, n)
	for i := range disks {
		disks[i] = newDisk(rng, 30, 30, 40, 60)
	}
	return disks
}

func sizeOf(disks ...*disk.Mem) (bytes int64) {
	for _, d := range disks {
		space, _ := d.Space() // never fails
		bytes += int64(space.Total)
	}
	return bytes
}

func describe(disks []*disk.Mem) string {
	var sizes []int64
	for _, d := range disks {
		sizes = append(sizes, sizeOf(d)>>20)
	}
	return fmt.Sprint("disks of ", sizes, " MiB")
}

// refit stops a node, and starts it with other disks. The caller holds its busy lock.
func (o operator) refit(x *machine, bays []*disk.Mem) {
	x.stop()
	x.setBays(bays)
	x.restart()
}

func (x *machine) hasFreeBay() bool { return x.isNode() && len(x.disks()) < maxDisks }

func (x *machine) hasTwoDisks() bool { return x.isNode() && len(x.disks()) > 1 }

// pickBay returns a bay that has a disk.
func (x *machine) pickBay(rng *rand.Rand) int { return slices.Index(x.bays(), pick(rng, x.disks()...)) }

// swap puts a disk, or nil, into a bay of a running node, or behind its last one. The caller holds
// its busy lock.
func (x *machine) swap(bay int, d *disk.Mem) {
	bays := slices.Clone(x.bays())
	if bay == len(bays) {
		bays = append(bays, nil)
	} else {
		bays[bay].Vanish()
	}
	bays[bay] = d
	x.setBays(bays)
	p := x.proc.Load()
	p.mount(bay, d)
	p.healDisks(x.s.syncTime)
}

// addDisks restarts a node with one or two more disks.
func (o operator) addDisks() {
	x := o.pickMachine(o.rng, (*machine).hasFreeBay)
	if x == nil {
		return
	}
	defer x.busy.Unlock()
	defer o.changeHardware()()
	var added []*disk.Mem
	for range min(1+o.rng.IntN(2), maxDisks-len(x.disks())) {
		added = append(added, newDisk(o.rng, 30, 60, 90))
	}
	o.logf("%s restarts with more %s", x.addr, describe(added))
	o.refit(x, slices.Concat(x.bays(), added))
}

// swapDisks restarts a node with its disks in other folders.
func (o operator) swapDisks() {
	x := o.pickMachine(o.rng, (*machine).hasTwoDisks)
	if x == nil {
		return
	}
	defer x.busy.Unlock()
	bays, disks := slices.Clone(x.bays()), x.disks()
	o.rng.Shuffle(len(disks), func(i, j int) { disks[i], disks[j] = disks[j], disks[i] })
	for i := range bays {
		if bays[i] != nil {
			bays[i], disks = disks[0], disks[1:]
		}
	}
	o.logf("%s has its disks swapped", x.addr)
	o.refit(x, bays)
}

// moveDisks gives up a machine, and puts its disks into another.
func (o operator) moveDisks() {
	var dead *machine
	var changed func()
	o.whenHealthy(func() {
		if o.voters() < 3 {
			return
		}
		heir := o.pickNode()
		defer heir.busy.Unlock()
		dead, changed = o.pickNode(), o.changeHardware()
		defer dead.busy.Unlock()
		o.logf("%s breaks, and its %s go to %s", dead.addr, describe(dead.disks()), heir.addr)
		dead.kill(o.rng)
		o.retire(dead)
		o.refit(heir, slices.Concat(heir.bays(), dead.disks()))
	})
	if dead != nil {
		defer changed()
		time.Sleep(upTo(o.rng, 30*time.Second))
		o.removeLost(dead.addr)
	}
}

// diskAt returns the ID of the disk that a running node uses in a bay, or "".
func (o operator) diskAt(x *machine, bay int) (id string) {
	p := x.proc.Load()
	o.until(p.addr+" lists its disks", func() error {
		st, err := command[admin.Status](p, "status", struct{}{})
		for _, d := range st.Disks {
			if d.Path == p.bayPath(bay) {
				id = fmt.Sprint(d.ID)
			}
		}
		return err
	})
	return id
}

// changeDisk repeats a command on a node until the node uses another disk than old in a bay. An
// error leaves open whether the command has worked.
func (o operator) changeDisk(x *machine, bay int, old, name string, q admin.DiskRequest) {
	o.until(fmt.Sprintf("%s %+v succeeds", name, q), func() error {
		_, err := command[any](x.proc.Load(), name, q)
		if now := o.diskAt(x, bay); err != nil && now != "" && now != old {
			return nil
		}
		return err
	})
}

// plugDisk adds a disk to a running node.
func (o operator) plugDisk() {
	if x := o.pickMachine(o.rng, (*machine).hasFreeBay); x != nil {
		defer x.busy.Unlock()
		o.plug(x, newDisk(o.rng, 30, 60, 90))
	}
}

func (o operator) plug(x *machine, d *disk.Mem) {
	defer o.changeHardware()()
	bay := len(x.bays())
	o.logf("%s gets disk %d of %d MiB", x.addr, bay, sizeOf(d)>>20)
	x.swap(bay, d)
	o.changeDisk(x, bay, "", "disk.add", admin.DiskRequest{Path: x.proc.Load().bayPath(bay)})
}

// removeDisk empties a disk of a running node, and takes it out.
func (o operator) removeDisk() {
	x := o.pickMachine(o.rng, (*machine).hasTwoDisks)
	if x == nil {
		return
	}
	defer o.changeHardware()()
	bay := x.pickBay(o.rng)
	q := admin.DiskRequest{Disk: o.diskAt(x, bay), LessProtection: true}
	o.logf("disk %d of %s is removed", bay, x.addr)
	defer o.vacate(x, bay)()
	o.takeOut(x, bay, q)
}

// replaceDisk moves the shards of a working disk to a new one, and takes the old one out.
func (o operator) replaceDisk() {
	x := o.pickNode()
	if x == nil {
		return
	}
	defer o.changeHardware()()
	bay, to := x.pickBay(o.rng), len(x.bays())
	q := admin.DiskRequest{Disk: o.diskAt(x, bay), Path: x.proc.Load().bayPath(to)}
	o.logf("disk %d of %s is replaced by disk %d", bay, x.addr, to)
	defer o.vacate(x, bay)()
	x.swap(to, newDisk(o.rng, 60, 90))
	o.changeDisk(x, to, "", "disk.replace", q)
	o.takeOut(x, bay, admin.DiskRequest{Disk: q.Disk}) // perhaps only the first half has worked
}

// takeOut runs `wakefs disk remove` and, unless that is refused, destroys the disk once it is
// reported as removed. It releases the node's busy lock, so the node may have faults meanwhile.
func (o operator) takeOut(x *machine, bay int, q admin.DiskRequest) {
	id := q.Disk
	_, accepted := ask[any](o, "disk.remove", q)
	row, _ := ask[admin.ClusterDisk](o, "disk.show", admin.DiskRequest{Disk: id})
	x.busy.Unlock()
	if !accepted && row.State != admin.DiskDraining && row.State != admin.DiskRemoved {
		return
	}
	o.untilWithRoom("disk "+id+" is removed", func() error {
		row, _ := ask[admin.ClusterDisk](o, "disk.show", admin.DiskRequest{Disk: id})
		if row.State != admin.DiskRemoved {
			return fmt.Errorf("it is %+v", row)
		}
		return nil
	})
	x.busy.Lock()
	defer x.busy.Unlock()
	o.logf("disk %d of %s is taken out", bay, x.addr)
	x.swap(bay, nil)
}

// breakDisk destroys a disk of a running node, and puts a new one in its place.
func (o operator) breakDisk() {
	o.whenHealthy(func() {
		if len(o.domains()[0]) < 2 {
			return
		}
		x := o.pickNode()
		defer x.busy.Unlock()
		defer o.changeHardware()()
		bay := x.pickBay(o.rng)
		id := o.diskAt(x, bay)
		o.logf("disk %d of %s breaks, and is replaced", bay, x.addr)
		o.brokeDisk = true
		x.swap(bay, newDisk(o.rng, 60, 90))
		time.Sleep(upTo(o.rng, 20*time.Second))
		o.changeDisk(x, bay, id, "disk.replace", admin.DiskRequest{Disk: id})
	})
}

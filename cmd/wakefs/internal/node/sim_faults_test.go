//go:build sim

package node

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// injectFaults begins a fault now and then. Several machines may have one at a time.
func (s *simulation) injectFaults(rng *rand.Rand) {
	for left := 4 + rng.IntN(8); left > 0; left-- {
		own := split(rng)
		time.Sleep(upTo(own, pick(own, time.Second, 10*time.Second, 30*time.Second)))
		s.calm.RLock()
		x := s.pickMachine(own, func(*machine) bool { return true })
		if x == nil {
			s.calm.RUnlock()
			continue
		}
		s.faults.Go(func() {
			defer s.calm.RUnlock()
			defer x.busy.Unlock()
			s.runFault(own, x)
		})
	}
}

// faultLength returns how long a fault lasts: mostly a moment, often longer than a session, and
// sometimes long enough for the cluster to replace a voter or move a node's shards.
func (s *simulation) faultLength(rng *rand.Rand) time.Duration {
	switch n := rng.IntN(200); {
	case n < 100:
		return upTo(rng, 2*time.Second)
	case n < 180:
		return upTo(rng, 45*time.Second)
	case n < 199:
		return upTo(rng, 150*time.Second)
	}
	return s.longestFault
}

func (s *simulation) runFault(rng *rand.Rand, x *machine) {
	s.stir(rng)
	length := s.faultLength(rng)
	f := s.inject(rng, x)
	s.logf("%s %s for %v", x.addr, f.what, length.Round(time.Millisecond))
	end := s.beginFault(x.addr, f.kind)
	time.Sleep(length)
	s.stir(rng)
	f.undo()
	end()
	s.logf("%s: its fault has ended", x.addr)
	if f.restart || x.isNode() && x.proc.Load().node.meta.Stopped() != nil {
		if x.proc.Load() != nil { // after an error of its disk, a replica waits for a restart
			x.stop()
		}
		x.restart()
	}
}

// faultKind says which consequences of a fault are legitimate.
type faultKind int

const (
	slowdown     faultKind = iota // operations may wait
	unreachable                   // likewise, and the status must report it
	diskError                     // operations may fail with an I/O error
	diskFull                      // operations may fail for lack of space
	oneVoterFull                  // likewise, but only together with another fault
)

type fault struct {
	what    string
	kind    faultKind
	undo    func()
	restart bool
}

// inject harms a running machine.
func (s *simulation) inject(rng *rand.Rand, x *machine) fault {
	p := x.proc.Load()
	heal := func() { p.healDisks(s.syncTime) }
	choices := 11
	if !x.isNode() {
		choices = 5 // it has no disks
	}
	switch rng.IntN(choices) {
	case 0:
		x.kill(rng)
		return fault{"is killed", unreachable, func() {}, true}
	case 1:
		x.kill(rng)
		return fault{"loses power", unreachable, s.net.partition(x.addr, everybody()...), true}
	case 2:
		others := s.running()
		other := pick(split(rng), others...).addr
		return fault{"cannot reach " + other, slowdown, s.net.partition(x.addr, other), false}
	case 3:
		return fault{"is isolated", unreachable, s.net.partition(x.addr, everybody()...), false}
	case 4:
		step := pick(rng, time.Hour, -time.Hour, time.Unix(1, 0).Sub(s.begun), 3*time.Second, -3*time.Second)
		x.skew.Store(int64(step))
		return fault{fmt.Sprint("has a clock that is off by ", step), slowdown, func() { x.skew.Store(0) }, false}
	case 5, 6:
		thaw := make(chan struct{})
		for _, d := range p.allDisks() {
			d.Add(disk.Fault{Hook: func() { <-thaw }})
		}
		reconnect := s.net.partition(x.addr, everybody()...)
		return fault{"freezes", unreachable, func() { heal(); close(thaw); reconnect() }, false}
	case 7:
		d, name := pickDisk(rng, p.data, present(p.disks))
		each := upTo(rng, 200*time.Millisecond)
		slow := []*disk.Faulty{d}
		if rng.IntN(3) == 0 {
			slow, name = p.allDisks(), "disks, all of them"
		}
		for _, d := range slow {
			d.Add(disk.Fault{Op: disk.OpSync, Hook: func() { time.Sleep(each) }})
		}
		return fault{fmt.Sprintf("takes %v to sync its %s", each, name), slowdown, heal, false}
	case 8:
		return harmDisk(rng, present(p.disks), heal)
	default:
		if rng.IntN(4) == 0 {
			return refuseSpace(rng, present(p.disks), heal)
		}
		d, name := pickDisk(rng, x.data, x.disks())
		space, err := d.Space()
		s.must("measuring a disk", err)
		d.SetForeign(int64(space.Free))
		kind := diskFull
		if d == x.data && s.othersCanLead(x) {
			kind = oneVoterFull
		}
		return fault{"has a full " + name, kind, func() { d.SetForeign(0) }, false}
	}
}

// refuseSpace makes a disk refuse space that it goes on showing as free, as a quota or a lack of
// inodes does.
func refuseSpace(rng *rand.Rand, disks []*disk.Faulty, heal func()) fault {
	op, err := pick(rng, disk.OpOpen, disk.OpPreallocate), pick(rng, syscall.ENOSPC, syscall.EDQUOT)
	i := rng.IntN(len(disks))
	disks[i].Add(disk.Fault{Op: op, Err: err})
	return fault{fmt.Sprintf("fails every %s on its data disk %d with %q", op, i, err), diskError, heal, false}
}

// harmDisk makes one kind of call fail or hang on one of the disks.
func harmDisk(rng *rand.Rand, disks []*disk.Faulty, heal func()) fault {
	op := pickCall(rng)
	i := rng.IntN(len(disks))
	calls := fmt.Sprintf("every %s on its data disk %d", cmp.Or(op, "call"), i)
	if rng.IntN(3) == 0 {
		thaw := make(chan struct{})
		disks[i].Add(disk.Fault{Op: op, Hook: func() { <-thaw }})
		undo := func() {
			heal()
			close(thaw)
		}
		return fault{"hangs in " + calls, diskError, undo, false}
	}
	err := pick(rng, syscall.EIO, syscall.EIO, syscall.EROFS, syscall.ENODEV, syscall.EUCLEAN, syscall.EACCES,
		syscall.ENOENT, syscall.EINVAL)
	disks[i].Add(disk.Fault{Op: op, Err: err})
	return fault{fmt.Sprintf("fails %s with %q", calls, err), diskError, heal, false}
}

// pickCall returns a kind of call to a disk, mostly one that every shard needs.
func pickCall(rng *rand.Rand) disk.Op {
	other := pick(rng, disk.OpOpen, disk.OpRename, disk.OpLink, disk.OpRemove, disk.OpMkdir, disk.OpReadDir, disk.OpStat,
		disk.OpSyncDir, disk.OpLock, disk.OpSpace, disk.OpCheck, disk.OpTruncate, disk.OpPreallocate, disk.OpPunch,
		disk.OpFileStat)
	return pick(rng, disk.OpAny, disk.OpSync, disk.OpWrite, disk.OpRead, other, other)
}

// othersCanLead reports whether two voters besides x are there to take over.
func (s *simulation) othersCanLead(x *machine) bool {
	n, others := x.proc.Load().node, 0
	for _, m := range n.meta.Members() {
		if m.Voter && m.Name != n.meta.Name() {
			others++
		}
	}
	return others >= 2
}

// withdrawSpareVoters is called before a node is taken out of the cluster. Those that remain may be
// too few to take over from a voter whose disk is full now.
func (s *simulation) withdrawSpareVoters() {
	nodes := len(s.nodes())
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.faultLog {
		if r.kind == oneVoterFull && r.to.IsZero() && nodes <= 3 {
			r.kind = diskFull
		}
	}
}

// explains reports whether the faults since from justify an operation's error.
func (s *simulation) explains(from time.Time, err error) bool {
	faults, voterFull := 0, false
	return s.hadFault(from, func(r *faultRecord) bool {
		faults, voterFull = faults+1, voterFull || r.kind == oneVoterFull
		return r.kind == diskError || fs.KindOf(err) == fs.KindNoSpace && (r.kind == diskFull || voterFull && faults > 1)
	})
}

// hadBadDisk reports whether any disk has ever failed or been full.
func (s *simulation) hadBadDisk() bool { return s.brokeDisk || s.explains(s.begun, fs.KindNoSpace) }

func pickDisk[D any](rng *rand.Rand, data D, disks []D) (D, string) {
	if rng.IntN(2) == 0 {
		return data, "metadata disk"
	}
	i := rng.IntN(len(disks))
	return disks[i], fmt.Sprint("data disk ", i)
}

// A faultRecord is a fault that has begun.
type faultRecord struct {
	addr     string
	kind     faultKind
	from, to time.Time // to is zero while it lasts
}

// beginFault records a fault until end is called.
func (s *simulation) beginFault(addr string, kind faultKind) (end func()) {
	r := &faultRecord{addr: addr, kind: kind, from: time.Now()}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faultLog = append(s.faultLog, r)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		r.to = time.Now()
	}
}

// hadFault reports whether a fault that satisfies match has been present at any time since from.
func (s *simulation) hadFault(from time.Time, match func(*faultRecord) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.faultLog {
		if (r.to.IsZero() || !r.to.Before(from)) && match(r) {
			return true
		}
	}
	return false
}

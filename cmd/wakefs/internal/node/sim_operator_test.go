//go:build sim

package node

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// operator does chores as the manual describes them, one at a time, while faults come and go.
// Chores that destroy data begin on a healthy cluster, because together with a fault they would
// exceed what parity and the quorum tolerate.
type operator struct {
	*simulation
	rng *rand.Rand
}

// maxNodes limits the size of the cluster.
const maxNodes = 5

func (s *simulation) operate(rng *rand.Rand) {
	if s.offsite != nil {
		s.offsite.start()
	}
	for range 3 + rng.IntN(4) {
		o := operator{s, split(rng)}
		time.Sleep(upTo(o.rng, 15*time.Second))
		s.stir(o.rng)
		pick(o.rng, o.join, o.join, o.drain, o.drain, o.far, o.restart, o.upgrade, o.moveAddress,
			o.loseNode, o.rollBack, o.clone, o.recover, o.restore, o.addDisks, o.plugDisk, o.removeDisk,
			o.replaceDisk, o.breakDisk, o.swapDisks, o.moveDisks, o.protect, o.protect, o.fill)()
	}
}

// pickNode returns a node with its busy lock held, or nil if all are busy.
func (o operator) pickNode() *machine { return o.pickMachine(o.rng, (*machine).isNode) }

// ask repeats a command on any running node until it succeeds. It returns false if the cluster
// refuses the command with advice, as it may when other nodes have faults.
func ask[A any](o operator, name string, request any) (answer A, accepted bool) {
	o.rng = split(o.rng) // the number of attempts depends on timing
	o.until(fmt.Sprintf("%s %+v succeeds", name, request), func() (err error) {
		p := o.anyNode(o.rng)
		if p == nil {
			return errors.New("no node is running")
		}
		answer, err = command[A](p, name, request)
		accepted = err == nil
		if !accepted && (fs.KindOf(err) == fs.KindInvalid || fs.KindOf(err) == fs.KindNotFound) {
			o.logf("%s is refused: %v", name, err)
			return nil
		}
		return err
	})
	return answer, accepted
}

func (o operator) token(role string) string {
	t, _ := ask[admin.Token](o, "token.new", admin.TokenRequest{Role: role, Expires: 24 * time.Hour})
	return t.Text
}

// nodeAt returns the row of `wakefs node list` for an address.
func (o operator) nodeAt(addr string) (row admin.Node, listed bool) {
	list, _ := ask[[]admin.Node](o, "node.list", struct{}{})
	if i := slices.IndexFunc(list, func(n admin.Node) bool { return n.Addr == addr }); i >= 0 {
		return list[i], true
	}
	return row, false
}

// admit starts a node with --join and a new token, until that succeeds.
func (o operator) admit(x *machine) {
	o.until(x.addr+" has joined", func() error {
		token := o.token("node")
		via := o.anyNode(o.rng)
		if via == nil {
			return errors.New("no node is running")
		}
		return x.start(via.addr, token)
	})
}

func (o operator) join() {
	if len(o.nodes()) >= maxNodes {
		return
	}
	defer o.changeHardware()()
	x := o.newNodeMachine(o.rng)
	o.logf("%s joins in zone %s with %s", x.addr, x.zone, describe(x.disks()))
	o.admit(x)
	o.add(x)
}

// drain moves a node's shards away and removes the node, or changes its mind halfway. The node may
// have faults of its own meanwhile.
func (o operator) drain() {
	x := o.pickNode()
	if x == nil {
		return
	}
	q := admin.NodeRequest{Node: x.addr}
	x.busy.Unlock()
	defer o.changeHardware()()
	defer o.vacate(x, wholeNode)()
	o.logf("%s is drained", q.Node)
	if _, ok := ask[admin.Node](o, "node.drain", q); !ok || o.rng.IntN(4) == 0 {
		time.Sleep(upTo(o.rng, 5*time.Second))
		o.logf("the drain of %s is canceled", q.Node)
		ask[admin.Node](o, "node.drain", admin.NodeRequest{Node: q.Node, Undo: true})
		return
	}
	o.untilWithRoom(q.Node+" is drained", func() error {
		if row, _ := o.nodeAt(q.Node); row.State != admin.NodeDrained {
			return fmt.Errorf("it is %s with %d stripes left", row.State, row.Left)
		}
		return nil
	})
	x.busy.Lock()
	defer x.busy.Unlock()
	o.expectFence(x)
	o.remove(q)
	x.stop()
	o.retire(x)
}

// remove runs `wakefs node remove` until the node is no longer listed.
func (o operator) remove(q admin.NodeRequest) {
	o.logf("%s is removed", q.Node)
	o.withdrawSpareVoters()
	o.until(q.Node+" is removed", func() error {
		if _, accepted := ask[struct{}](o, "node.remove", q); !accepted {
			// If only far nodes would be left, the refusal says to do this.
			list, _ := ask[[]admin.Node](o, "node.list", struct{}{})
			near := func(n admin.Node) bool { return n.Addr != q.Node && n.Metadata != admin.MetaFar }
			other := slices.IndexFunc(list, func(n admin.Node) bool { return n.Addr != q.Node })
			if other >= 0 && !slices.ContainsFunc(list, near) {
				ask[admin.Node](o, "node.far", admin.NodeRequest{Node: list[other].Addr, Undo: true})
			}
		}
		if row, listed := o.nodeAt(q.Node); listed {
			return fmt.Errorf("it is still listed: %+v", row)
		}
		return nil
	})
}

// protect changes what the data must survive.
func (o operator) protect() {
	q := admin.ProtectRequest{Against: pick(o.rng, "disk", "node", "node", "zone"), Failures: 1 + o.rng.IntN(2)}
	defer o.changeHardware()()
	o.logf("the data is protected against %d of %s", q.Failures, q.Against)
	if _, accepted := ask[admin.ProtectAnswer](o, "protect", q); accepted {
		o.setPolicy(q)
	}
}

// far takes a node's replica away for a while.
func (o operator) far() {
	addr := pick(o.rng, o.nodes()...).addr
	o.logf("%s becomes a far node", addr)
	ask[admin.Node](o, "node.far", admin.NodeRequest{Node: addr})
	time.Sleep(upTo(o.rng, 40*time.Second))
	if o.rng.IntN(3) > 0 {
		o.logf("%s is no longer far", addr)
		ask[admin.Node](o, "node.far", admin.NodeRequest{Node: addr, Undo: true})
	}
}

// restart stops a node or a mount cleanly and starts it again. A leader hands over first.
func (o operator) restart() {
	if x := o.pickMachine(o.rng, func(*machine) bool { return true }); x != nil {
		defer x.busy.Unlock()
		o.restartAfter(x, o.faultLength(o.rng))
	}
}

func (o operator) restartAfter(x *machine, pause time.Duration) {
	o.logf("%s is stopped for %v", x.addr, pause.Round(time.Millisecond))
	x.stop()
	end := o.beginFault(x.addr, unreachable)
	time.Sleep(pause)
	end()
	x.restart()
}

// upgrade restarts all nodes, one after another.
func (o operator) upgrade() {
	for _, x := range o.nodes() {
		x.busy.Lock()
		o.stir(o.rng)
		o.restartAfter(x, upTo(o.rng, 5*time.Second))
		x.busy.Unlock()
	}
}

// moveAddress restarts a node at a new address.
func (o operator) moveAddress() {
	if len(o.nodes()) < 2 { // the mount would know no other address
		return
	}
	o.awaitInformedMounts()
	if x := o.pickNode(); x != nil {
		defer x.busy.Unlock()
		addr := o.net.newAddress()
		o.logf("%s moves to %s", x.addr, addr)
		x.stop()
		x.addr = addr
		o.must(x.addr+" does not start at its new address", x.start("", ""))
	}
}

// whenHealthy runs f while there are no faults, no operations and nothing left to repair.
func (o operator) whenHealthy(f func()) {
	o.calm.Lock()
	defer o.calm.Unlock()
	o.idle.Lock()
	defer o.idle.Unlock()
	time.Sleep(3 * time.Second) // until all replicas have applied the last operation
	o.awaitHealth()
	f()
}

// toleratesLoss reports whether a healthy cluster survives the loss of any one node.
func (o operator) toleratesLoss() bool { return o.voters() >= 3 && o.policy().Against != "disk" }

func (o operator) voters() (voters int) {
	list, _ := ask[[]admin.Node](o, "node.list", struct{}{})
	for _, n := range list {
		if n.Metadata == admin.MetaLeads || n.Metadata == admin.MetaVotes {
			voters++
		}
	}
	return voters
}

// loseNode destroys a machine, perhaps in the middle of its drain, and removes it as lost.
func (o operator) loseNode() {
	var x *machine
	var changed func()
	o.whenHealthy(func() {
		if !o.toleratesLoss() {
			return
		}
		x = o.pickNode()
		defer x.busy.Unlock()
		changed = o.changeHardware()
		o.logf("%s is lost for good", x.addr)
		x.kill(o.rng)
		o.retire(x)
	})
	if x == nil {
		return
	}
	defer changed()
	if o.rng.IntN(2) == 0 {
		o.logf("%s is drained although it is gone", x.addr)
		ask[admin.Node](o, "node.drain", admin.NodeRequest{Node: x.addr})
	}
	time.Sleep(upTo(o.rng, 30*time.Second))
	o.removeLost(x.addr)
}

func (o operator) removeLost(addr string) { o.remove(admin.NodeRequest{Node: addr, Lost: true}) }

// rollBack restores a node from an image that was taken a while ago.
func (o operator) rollBack() {
	x := o.pickNode()
	if x == nil {
		return
	}
	old := x.image(o.rng)
	x.busy.Unlock()
	time.Sleep(upTo(o.rng, 20*time.Second))
	o.whenHealthy(func() {
		if !o.toleratesLoss() {
			return
		}
		defer o.changeHardware()()
		o.logf("%s is rolled back", x.addr)
		x.kill(o.rng)
		// the others elect a leader, so its forgotten votes do not count
		time.Sleep(10 * time.Second)
		x.install(old)
		if err := x.start("", ""); FencingReason(err) != nil { // it was the only voter at that time
			o.logf("%s is refused, and rejoins without its metadata", x.addr)
			o.must("deleting the metadata", disk.RemoveAll(x.data, "meta"))
			o.admit(x)
		} else {
			o.must(x.addr+" does not start from its image", err)
		}
		o.until("the shards that "+x.addr+" lacks are rebuilt", o.intact)
	})
}

// clone starts a copy of a running node, which must refuse to run.
func (o operator) clone() {
	if len(o.nodes()) < 2 {
		return // the copy of a lone node is simply another file system
	}
	o.whenHealthy(func() {
		x := o.pickNode()
		defer x.busy.Unlock()
		twin := o.newNodeMachine(o.rng)
		twin.install(x.image(o.rng))
		o.logf("%s is cloned to %s", x.addr, twin.addr)
		if err := twin.start("", ""); FencingReason(err) == nil {
			o.fatalf("the clone was not fenced: %v", err)
		}
	})
}

// recover cuts the power of all nodes and makes the leader's replica the only one.
func (o operator) recover() {
	o.newGeneration("recovered", (*machine).isNode, func(x *machine) { x.kill(o.rng) }, func(p *process) error {
		return Recover(p.ctx, p.dir, true, io.Discard, slog.New(o.log))
	})
}

// restore stops all nodes and rebuilds the metadata from the copy on the leader's data disk.
// Full disks take no copy, and an older one would lack acknowledged changes.
func (o operator) restore() {
	hasRoom := func(x *machine) bool {
		return slices.ContainsFunc(x.disks(), func(d *disk.Mem) bool {
			space, _ := d.Space()                   // never fails
			return space.Free > space.Total/3+3<<20 // the reserves, and the copy
		})
	}
	o.newGeneration("restored", hasRoom, (*machine).stop, func(p *process) error {
		cfg := p.config()
		return errors.Join(disk.RemoveAll(p.data, "meta"), Restore(&cfg, 0, "", nil, io.Discard))
	})
}

// newGeneration ends all nodes, repairs the leader, and lets the others rejoin it. It does
// nothing unless the leader satisfies fit.
func (o operator) newGeneration(how string, fit func(*machine) bool, end func(*machine), repair func(*process) error) {
	o.whenHealthy(func() {
		nodes := o.nodes()
		i := slices.IndexFunc(nodes, func(x *machine) bool { return x.proc.Load().node.meta.Leads() })
		if i < 0 {
			o.fatalf("a healthy cluster has no leader")
		}
		first := nodes[i]
		if !fit(first) {
			return
		}
		o.logf("all nodes are stopped, and %s is %s", first.addr, how)
		for _, x := range slices.Concat(nodes[:i], nodes[i+1:], nodes[i:i+1]) {
			end(x)
		}
		o.must(first.addr+" cannot be "+how, first.offline(repair))
		o.must(first.addr+" does not start", first.start("", ""))
		for _, x := range nodes {
			if x != first {
				o.admit(x)
			}
		}
		ask[[]admin.HeldCredential](o, string(admin.ResumeHeld), admin.ResumeRequest{All: true})
	})
}

//go:build sim

package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
)

// moveAddresses gives new addresses to all nodes but one.
func (o operator) moveAddresses() {
	o.awaitInformedMounts()
	o.whenHealthy(func() {
		nodes := o.nodes()
		o.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		o.renumber(nodes[1:])
		o.startTogether(nodes[1:], "")
	})
}

// awaitInformedMounts waits until the mounts know the addresses of all nodes. A mount cannot find a
// cluster of which it knows only former addresses.
func (o operator) awaitInformedMounts() {
	o.until("the mounts know all nodes", func() error {
		for _, mount := range o.allMachines() {
			for _, x := range o.nodes() {
				if !mount.isNode() && !trust.Remembers(mount.state, x.addr) {
					return fmt.Errorf("%s does not know %s", mount.addr, x.addr)
				}
			}
		}
		return nil
	})
}

// renumber stops nodes, and gives them new addresses.
func (o operator) renumber(nodes []*machine) {
	for _, x := range nodes {
		addr := o.net.newAddress()
		o.logf("%s moves to %s", x.addr, addr)
		x.stop()
		x.addr = addr
	}
}

// startTogether starts nodes that may need each other for a quorum. join may be empty.
func (o operator) startTogether(nodes []*machine, join string) {
	var starts sync.WaitGroup
	for _, x := range nodes {
		via := join
		if via == x.addr {
			via = ""
		}
		starts.Go(func() { o.must(x.addr+" does not start", x.start(via, "")) })
	}
	starts.Wait()
}

func TestNodesFindEachOther(t *testing.T) {
	for name, move := range map[string]func(*exercise, []*machine){
		"two move while one runs": func(c *exercise, nodes []*machine) {
			c.renumber(nodes[1:])
			c.startTogether(nodes[1:], "")
		},
		"all stop and two move": func(c *exercise, nodes []*machine) {
			c.renumber(nodes[1:])
			nodes[0].stop()
			c.startTogether(nodes, "")
		},
		"all move and one is named": func(c *exercise, nodes []*machine) {
			c.renumber(nodes)
			c.startTogether(nodes, nodes[0].addr)
		},
		"they exchange their addresses": func(c *exercise, nodes []*machine) {
			for _, x := range nodes {
				x.stop()
			}
			nodes[0].addr, nodes[1].addr, nodes[2].addr = nodes[1].addr, nodes[2].addr, nodes[0].addr
			c.startTogether(nodes, "")
		},
		"a mount knows only a former leader": func(c *exercise, nodes []*machine) {
			far := nodes[slices.IndexFunc(nodes, (*machine).leads)]
			mount := &machine{s: c.simulation, addr: c.net.newAddress(), state: c.t.TempDir(), attachTo: far.addr}
			c.must("the mount does not start", mount.start("", c.token("mount")))
			defer mount.stop()
			ask[admin.Node](c.operator, "node.far", admin.NodeRequest{Node: far.addr})
			time.Sleep(15 * time.Second)
			others := slices.DeleteFunc(nodes, func(x *machine) bool { return x == far })
			c.renumber(others)
			c.startTogether(others, "")
			defer c.expect("the mount writes a file")()
			p := mount.proc.Load()
			c.must("writing on the mount", p.files.WriteFile(p.ctx, &fs.Cred{}, "/found", nil, 0o666))
		},
		"the only one with metadata moves": func(c *exercise, nodes []*machine) {
			for _, x := range nodes[1:] {
				ask[admin.Node](c.operator, "node.far", admin.NodeRequest{Node: x.addr})
			}
			time.Sleep(15 * time.Second)
			c.renumber(nodes[:1])
			c.startTogether(nodes[:1], "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runExercise(t, [][]int64{{30}, {30}, {30}}, func(c *exercise) {
				c.until("all nodes vote", func() error {
					if c.voters() < 3 {
						return errors.New("some do not")
					}
					return nil
				})
				move(c, c.nodes())
			})
		})
	}
}

// TestFirewalledNodeIsNotHealthy closes the port of a follower, whose own calls go on working.
func TestFirewalledNodeIsNotHealthy(t *testing.T) {
	runExercise(t, [][]int64{{60}, {60}}, func(c *exercise) {
		x := c.nodes()[1] // of two nodes, only the first votes
		c.net.firewalled.Store(x.addr, nil)
		defer c.net.firewalled.Clear()
		c.net.CutAll(x.addr, c.first().addr)
		time.Sleep(time.Minute)
		st, err := command[admin.Status](x.proc.Load(), "status", struct{}{})
		c.must("asking for the status", err)
		if st.Healthy || !strings.Contains(fmt.Sprint(st.Problems), "firewall") {
			c.fatalf("the node reports %q", st.Problems)
		}
	})
}

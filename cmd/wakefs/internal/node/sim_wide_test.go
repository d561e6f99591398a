//go:build sim && wide

package node

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/wire"
)

// idleTraffic returns the bytes per second that all machines send while nobody uses the cluster.
func (c *exercise) idleTraffic() int64 {
	const seconds = 20
	var sent atomic.Int64
	time.Sleep(time.Minute)
	c.net.SetFault(func(w wire.Write) wire.Fault {
		sent.Add(int64(w.N))
		return wire.Fault{Delay: 100 * time.Microsecond}
	})
	time.Sleep(seconds * time.Second)
	return sent.Load() / seconds
}

// TestWideCluster grows a cluster to 100 nodes, or WAKEFS_NODES. Its idle traffic must
// grow no faster than the nodes, all of them must get data, and it must survive its leader.
func TestWideCluster(t *testing.T) {
	const few = 6
	many, err := strconv.Atoi(cmp.Or(os.Getenv("WAKEFS_NODES"), "100"))
	if err != nil {
		t.Fatal(err)
	}

	runExercise(t, slices.Repeat([][]int64{{300}}, few), func(c *exercise) {
		c.net.addresses = many
		small := c.idleTraffic()
		for len(c.nodes()) < many {
			c.startNode([]int64{300})
		}
		c.awaitHealth()
		large := c.idleTraffic()
		c.logf("idle, %d nodes send %d bytes per second, and %d send %d", few, small, many, large)
		if large > small*int64(many-1)/(few-1)*11/10 {
			c.fatalf("the traffic grows faster than the nodes")
		}

		for range 3 * many {
			c.must("writing a file", c.writeFile(stripedFile))
		}
		c.until("every node has data", func() error {
			for _, n := range c.statusOn(c.nodes()[0]).Nodes {
				if n.Stored == 0 {
					return fmt.Errorf("%s has none", n.Addr)
				}
			}
			return nil
		})

		leader := c.leader()
		leader.kill(c.rng)
		time.Sleep(30 * time.Second)
		leader.restart()
	})
}

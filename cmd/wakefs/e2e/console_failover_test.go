package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestOverviewAfterFailover makes the calls of the console's overview after the leader has died.
func TestOverviewAfterFailover(t *testing.T) {
	at := testkit.Addr(t)
	first := startNode(t, "--disks", "1", "--listen", at)
	second, third := first.join(at), first.join(at)
	first.spread(3)
	first.allVote()
	first.deploy("checked", checked)
	first.write("home/ready", strings.Repeat("x", 1<<20))
	first.write("home/in/report", "")
	first.eventually("the journal has the call", func() error {
		text, err := os.ReadFile(first.path("triggers/.log/checked/latest.log"))
		if !strings.Contains(string(text), "/home/in/report") {
			return fmt.Errorf("%q, %v", text, err)
		}
		return nil
	})
	first.write("after", "") // which makes the journal durable
	leader, survivor := first.leader(first, second, third), second
	if leader == survivor {
		survivor = third
	}
	leader.kill()

	api := admin.Dial(admin.Socket(survivor.data))
	defer api.Close()
	survivor.eventually("the new leader knows the call", func() error {
		r, err := admin.Call[admin.Recent](t.Context(), api, "trigger.recent",
			admin.RecentRequest{Last: 9})
		calls, listed := uint64(0), 0
		for _, n := range r.Calls {
			calls += n
		}
		for _, e := range r.Entries {
			if e.Path == "/home/in/report" && e.Result == "done" {
				listed++
			}
		}
		if calls != 1 || listed != 1 || r.Partial {
			return fmt.Errorf("%+v, %v", r, err)
		}
		return nil
	})
	survivor.eventually("two nodes of three report what they have written", func() error {
		nodes, err := admin.Call[map[string]*admin.Traffic](t.Context(), api, "traffic", nil)
		reported, written := 0, uint64(0)
		for _, traffic := range nodes {
			if traffic != nil {
				reported++
				written += traffic.Writes.Bytes
			}
		}
		if len(nodes) != 3 || reported != 2 || written < 1<<19 {
			return fmt.Errorf("%d of %d nodes, %d bytes: %v", reported, len(nodes), written, err)
		}
		return nil
	})
}

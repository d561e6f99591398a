package placement

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestPlanSpares checks that some group excludes each host, or each disk of the only host, whenever
// the other servers could take over from it.
func TestPlanSpares(t *testing.T) {
	testkit.Slow(t)
	rng := testkit.Rand(t)
	for range 300 {
		var servers []conscience.Candidate
		hosts := 1 + rng.IntN(5)
		for h := range hosts {
			for d := range 1 + rng.IntN(4) {
				servers = append(servers, conscience.Candidate{
					Info:  fs.ServerInfo{ID: fs.ServerID(len(servers) + 1), Domain: fmt.Sprintf("box%d/%d", h, d)},
					Score: 1 + rng.Float64()*99, Size: 1 + rng.Uint64N(4),
				})
			}
		}
		var pgs []fs.PG
		for range 20 { // repeat, because a draw may yield a group that already exists
			pgs = planned(t, pgs, servers, rng)
		}
		if len(pgs) > 3*max(len(servers), 2) {
			t.Errorf("%d servers on %d hosts: %d groups", len(servers), hosts, len(pgs))
		}
		part := func(i int) string {
			if hosts > 1 {
				return servers[i].Info.Node()
			}
			return servers[i].Info.Domain
		}
		for i := range servers {
			var left []conscience.Candidate
			perHost := map[string]int{}
			for k := range servers {
				if part(k) != part(i) {
					left = append(left, servers[k])
					perHost[servers[k].Info.Node()]++
				}
			}
			if len(left) < 2 || hosts > 1 && len(perHost) < 2 {
				continue // the others could not tolerate another failure
			}
			found := false
			for _, pg := range pgs {
				has := false
				for _, m := range pg.Members {
					has = has || part(int(m)-1) == part(i)
				}
				found = found || pg.Writable && !has
			}
			if !found {
				t.Errorf("%d servers on %d hosts: no group leaves out %s: %+v", len(servers), hosts, part(i), pgs)
			}
		}
		if open := writable(pgs); len(servers) > 1 && len(open) == 0 {
			t.Errorf("%d servers on %d hosts: only spare groups: %+v", len(servers), hosts, pgs)
		}
	}
}

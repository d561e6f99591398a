//go:build sim

package node

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// cloneLeader takes an image of the leader's machine. Once the cluster has made more points and has
// stopped, run makes a site of that image, which must notice them and leave the bucket alone.
func (k *offsiteKeeper) cloneLeader() (run func(*faultyBucket)) {
	nodes := k.nodes()
	x := nodes[slices.IndexFunc(nodes, (*machine).leads)]
	old := x.image(k.rng)
	return func(b *faultyBucket) {
		k.logf("a clone of %s starts as a site of its own", x.addr)
		x.install(old)
		x.restoredFrom = b // any change of the bucket fails the test
		k.must("recovering the clone", x.offline(func(p *process) error {
			return Recover(p.ctx, p.dir, true, io.Discard, slog.New(k.log))
		}))
		k.must("the clone does not start", x.start("", ""))
		k.until("the clone notices the points of the real site", func() error {
			st, err := command[admin.Offsite](x.proc.Load(), "offsite.status", struct{}{})
			if err == nil && (!st.Late || !strings.Contains(st.Error, "did not make")) {
				err = fmt.Errorf("its copy is %+v", st)
			}
			return err
		})
		x.stop()
	}
}

//go:build sim

package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestGrowingBucketNeedsAttention(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10 * time.Second)
		c.must(s.set(admin.OffsiteRequest{Keep: 10 * time.Second}))
		c.bucket.intercept(func(request string) error {
			if strings.HasPrefix(request, "delete") {
				return fs.KindPermission
			}
			return nil
		})

		for i := range 5 {
			s.write(fmt.Sprint("/", i))
			time.Sleep(12 * time.Second)
		}
		if list := s.reports().Attention; len(list) != 1 || list[0].Kind != admin.WarningOffsiteGrows {
			c.Errorf("the list of problems is %v", list)
		}
	})
}

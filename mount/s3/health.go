package s3

import (
	"context"
	"net/http"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

const (
	// healthPath is for load balancers, and needs no key. No bucket can have its name.
	healthPath    = "_health"
	healthTimeout = 2 * time.Second
)

func (c *call) asksForHealth() bool {
	reading := c.r.Method == http.MethodGet || c.r.Method == http.MethodHead
	return reading && !c.hosted && c.Bucket == healthPath && c.Key == ""
}

// checkHealth succeeds if this node can read the metadata now.
func (c *call) checkHealth() error {
	ctx, cancel := context.WithTimeout(c.ctx, healthTimeout)
	defer cancel()
	if c.objects.Ping(ctx) != nil {
		return fault.ServiceUnavailable.New("this node cannot reach the metadata; see `wakefs status`")
	}
	return nil
}

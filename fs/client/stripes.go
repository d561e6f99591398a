package client

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Stripes erasure-codes, places, reads and repairs stripes. It is safe for concurrent use, and one
// instance serves all Clients of a process.
type Stripes = stripe.Store

// NewStripes returns Stripes for the cluster whose map m provides. The seed determines the random
// choice of placement groups.
func NewStripes(m fs.Maintenance, servers fs.Servers, seed uint64) *Stripes {
	return stripe.New(m, servers, seed)
}

// Limits for Stripes.LimitBuffers, in bytes.
const (
	DefaultBuffers = stripe.DefaultBuffers
	MinBuffers     = stripe.MinBuffers
)

// Timely wraps remote chunk servers with adaptive timeouts and backoff, so that a read fails over
// to parity instead of waiting for a server that is powered off, partitioned or frozen.
func Timely(servers fs.Servers) fs.Servers { return stripe.WithTimeouts(servers) }

// Carrier is a chunk server that can report the traffic on its connections.
type Carrier = stripe.Carrier

// Carried returns s.Carried() if s is a Carrier, and zero values otherwise.
func Carried(s fs.ShardStore) (machine string, bytes uint64) { return stripe.Carried(s) }

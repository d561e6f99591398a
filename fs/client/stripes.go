package client

import (
	"context"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/flow"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
	"github.com/wakefs/wakefs/fs/stall"
)

// Stripes erasure-codes, places, reads and repairs stripes. It is safe for concurrent use, and one
// instance serves all Clients of a process.
type Stripes struct {
	// Degraded, if set, is called for each stripe in which a read or write finds missing or corrupt
	// shards. It must not block. Set it before use.
	Degraded func(fs.StripeID)
	// Patient is set while the cluster has disks on other machines. Reads and writes then wait out
	// an outage instead of failing.
	Patient atomic.Bool
	// Fetch, if set, fills dst from the off-site copy of a stripe that the disks cannot provide,
	// starting at off. It returns KindNotFound if there is none. Set it before use.
	Fetch func(ctx context.Context, id fs.StripeID, off int, dst []byte) error

	store    *stripe.Store
	up, down flow.Window // for the files of mounts; see Client.windows
}

// NewStripes returns Stripes for the cluster whose map m provides. The seed determines the random
// choice of placement groups.
func NewStripes(m fs.Maintenance, servers fs.Servers, seed uint64) *Stripes {
	s := new(Stripes)
	s.store = stripe.New(stripe.Config{
		Maintenance: m, Servers: servers, Seed: seed, Remote: s.Patient.Load,
		Fetch: func(ctx context.Context, id fs.StripeID, off int, dst []byte) error {
			if s.Fetch == nil {
				return fs.KindNotFound
			}
			return s.Fetch(ctx, id, off, dst)
		},
		Degraded: func(id fs.StripeID) {
			if s.Degraded != nil {
				s.Degraded(id)
			}
		},
	})
	return s
}

// Refresh fetches the cluster map.
func (s *Stripes) Refresh(ctx context.Context) error { return s.store.Refresh(ctx) }

// SetMap adopts a cluster map, unless the cached one is newer.
func (s *Stripes) SetMap(m fs.ClusterMap) { s.store.SetMap(m) }

// Write stores 1 to fs.MaxStripe bytes durably as stripe id, and returns the record for an
// fs.Commit. It may overwrite the spare capacity of data. If busy is true, a straggler may still be
// reading data, and the caller must not change it. Errors: KindUnavailable if too few disks work,
// KindNoSpace, and KindOther if the ID is in use.
func (s *Stripes) Write(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	return s.store.Write(ctx, id, owner, data)
}

// UseRelays makes Write send only the data of a large stripe, to a node that computes the parity.
// If that node fails, Write stores the stripe itself, under a new ID from m. Call it before any
// write.
func (s *Stripes) UseRelays(m fs.Meta) {
	s.store.UseRelays(func(ctx context.Context) (fs.StripeID, error) {
		_, id, err := m.Alloc(ctx)
		return id, err
	})
}

// Relay serves fs.StripeRelay on a node. Data and busy are as for Write.
func (s *Stripes) Relay(
	ctx context.Context, st fs.Stripe, owner fs.Owner, data []byte,
) (missing uint32, busy bool, err error) {
	return s.store.Relay(ctx, st, owner, data)
}

// UseProxies makes Read and Write go through nodes, as a machine with an fs.Scope must. The chunk
// servers must come from WithTimeouts. Call it before any read or write.
func (s *Stripes) UseProxies() { s.store.UseProxies() }

// StoreFor serves fs.StripeProxy on a node, with an unused ID. Data and busy are as for Write.
func (s *Stripes) StoreFor(ctx context.Context, id fs.StripeID, data []byte) (st fs.Stripe, busy bool, err error) {
	return s.store.StoreFor(ctx, id, data)
}

// ReadFor serves fs.StripeProxy on a node.
func (s *Stripes) ReadFor(ctx context.Context, e *fs.Extent, dst []byte) error {
	return s.store.ReadFor(ctx, e, dst)
}

// ReadForHash serves fs.StripeHasher on a node.
func (s *Stripes) ReadForHash(ctx context.Context, e *fs.Extent, dst []byte) error {
	return s.store.TryRead(ctx, e, 0, dst)
}

// Read fills dst from a striped extent, starting skip bytes into it, and falls back to parity if a
// shard fails. Errors: KindUnavailable if too few shards are readable, and KindNotFound if the
// extent is stale and must be looked up again.
func (s *Stripes) Read(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	return s.store.Read(ctx, e, skip, dst)
}

// ReadWhole fills dst, which has the length of the stripe, from the disks. Unlike Read, it does not
// wait out an outage.
func (s *Stripes) ReadWhole(ctx context.Context, st *fs.Stripe, dst []byte) error {
	return s.store.TryRead(ctx, &fs.Extent{Len: int64(st.Len), PG: st.PG, Stripe: st.ID, StripeLen: st.Len}, 0, dst)
}

// Gone reports whether an error of ReadWhole means that no disk which may return would help.
func Gone(err error) bool { return stripe.Gone(err) }

// Repair rebuilds a stripe's missing and corrupt shards, and returns a bit mask of those that are
// still missing. It returns KindCorrupt if the stripe is lost.
func (s *Stripes) Repair(ctx context.Context, st fs.Stripe, owner fs.Owner) (missing uint32, err error) {
	return s.store.Repair(ctx, st, owner)
}

// Delete deletes all shards of a stripe, and returns the errors of the servers that failed.
func (s *Stripes) Delete(ctx context.Context, st fs.Stripe) error { return s.store.Delete(ctx, st) }

// LimitBuffers sets the memory limit for written data that is not yet on disk. The limit must be at
// least MinBuffers bytes. Call it before any write.
func (s *Stripes) LimitBuffers(bytes int64) { s.store.LimitBuffers(bytes) }

// FreeBuffers returns the unused part of that limit, in bytes.
func (s *Stripes) FreeBuffers() int64 { return s.store.FreeBuffers() }

// Waits returns what observes whether the writes of this process advance.
func (s *Stripes) Waits() *stall.Watch { return &s.store.Waits }

// Limits for Stripes.LimitBuffers, in bytes.
const (
	DefaultBuffers = stripe.DefaultBuffers
	MinBuffers     = stripe.MinBuffers
)

// NoteOutages returns a context whose reads and writes of stripes set waited when they have to wait
// for unreachable nodes.
func NoteOutages(ctx context.Context, waited *atomic.Bool) context.Context {
	return stripe.NoteOutages(ctx, waited)
}

// WithTimeouts wraps remote chunk servers with adaptive timeouts and backoff, so that a read fails
// over to parity instead of waiting for a server that is powered off, partitioned or frozen.
func WithTimeouts(servers fs.Servers) fs.Servers { return stripe.WithTimeouts(servers) }

// Carrier is a remote chunk server that can report the traffic on its connections.
type Carrier interface {
	// Carried returns the server's machine and the total bytes transferred to and from that
	// machine.
	Carried() (machine string, bytes uint64)
}

var _ stripe.Carrier = Carrier(nil)

// Carried returns s.Carried() if s is a Carrier, and zero values otherwise.
func Carried(s fs.ShardStore) (machine string, bytes uint64) { return stripe.Carried(s) }

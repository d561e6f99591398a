package stripe

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
)

// A machine that is confined to a folder gets no shards. Nodes read and store stripes for it
// (fs.StripeProxy), and wait out outages and full disks as for their own mounts. The machine only
// chooses a node, and turns to the next if that fails or is silent.

// A node may be silent for minProxySilence. That doubles with each round over all nodes, because
// they may all be waiting for the same thing.
const (
	minProxySilence = 2 * time.Second
	maxProxySilence = 2 * serverGracePeriod
)

// UseProxies makes Read and Write go through nodes. Write then ignores its ID. Call it before any
// read or write.
func (s *Store) UseProxies() { s.proxied = true }

// UsesProxies reports whether UseProxies was called.
func (s *Store) UsesProxies() bool { return s.proxied }

func (s *Store) writeThroughProxy(ctx context.Context, data []byte) (st fs.Stripe, err error) {
	err = s.tryProxies(ctx, 0, len(data), func(ctx context.Context, node fs.StripeProxy) (err error) {
		st, err = node.StoreStripe(ctx, data)
		return err
	})
	return st, err
}

// readThroughProxy first asks the node that has the first byte.
func (s *Store) readThroughProxy(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	if len(dst) == 0 {
		return nil
	}
	part := e.Slice(e.Off+int64(skip), e.End())
	first, err := s.serverOfFirstByte(ctx, &part)
	if err != nil {
		return err
	}
	return s.tryProxies(ctx, first, len(dst), func(ctx context.Context, node fs.StripeProxy) error {
		return node.ReadStripe(ctx, &part, dst)
	})
}

func (s *Store) serverOfFirstByte(ctx context.Context, e *fs.Extent) (fs.ServerID, error) {
	pg, err := s.Group(ctx, e.PG)
	if err != nil {
		return 0, err
	}
	return pg.Members[ec.Locate(nil, pg.Scheme, int(e.StripeLen), int(e.StripeOff), 1)[0].Shard], nil
}

// tryProxies repeats a request for size bytes until a node decides it. It waits while none
// responds, and gives up if they have kept failing for serverGracePeriod.
func (s *Store) tryProxies(
	ctx context.Context, first fs.ServerID, size int, request func(context.Context, fs.StripeProxy) error,
) error {
	var failingSince time.Time
	for silence, pause := minProxySilence, minOutageRetry; ; {
		var failure error
		for node := range s.proxies(first) {
			err := node.try(ctx, size, silence, request)
			switch fs.KindOf(err) {
			case fs.KindUnavailable:
			case fs.KindOther:
				failure = err
			default:
				return err
			}
		}

		switch {
		case failure == nil:
			failingSince = time.Time{}
			if waited, ok := ctx.Value(waitedKey{}).(*atomic.Bool); ok {
				waited.Store(true)
			}
		case failingSince.IsZero():
			failingSince = time.Now()
		case time.Since(failingSince) > serverGracePeriod:
			return failure
		}
		if err := fs.Sleep(ctx, pause); err != nil {
			return err
		}
		if err := s.Refresh(ctx); err != nil {
			return err
		}
		silence, pause = min(2*silence, maxProxySilence), min(pause+pause/4, maxOutageRetry)
	}
}

// proxy is a node, reached through one of its chunk servers.
type proxy struct {
	remoteStore
	node fs.StripeProxy
	*relayState
}

// proxies yields each node once: that of first, then the others in random order, and last those
// that have failed recently.
func (s *Store) proxies(first fs.ServerID) func(yield func(proxy) bool) {
	return func(yield func(proxy) bool) {
		var seen, failed []proxy
		offer := func(id fs.ServerID) (more bool) {
			p, ok := s.proxyAt(id)
			if !ok || slices.ContainsFunc(seen, func(o proxy) bool { return o.relayState == p.relayState }) {
				return true
			}
			seen = append(seen, p)
			if p.active(time.Now()) {
				failed = append(failed, p)
				return true
			}
			return yield(p)
		}

		if first != 0 && !offer(first) {
			return
		}
		servers := s.Map().Servers
		for _, i := range rand.Perm(len(servers)) {
			if !servers[i].Lost && !offer(servers[i].ID) {
				return
			}
		}
		slices.Values(failed)(yield)
	}
}

func (s *Store) proxyAt(id fs.ServerID) (p proxy, ok bool) {
	store, err := s.cfg.Servers.Server(id)
	if p.remoteStore, ok = store.(remoteStore); err != nil || !ok {
		return p, false
	}
	machine, _ := Carried(p.ShardStore)
	known, _ := s.relays.LoadOrStore(machine, new(relayState))
	p.relayState = known.(*relayState)
	p.node, ok = p.ShardStore.(fs.StripeProxy)
	return p, ok
}

// try makes one request. It returns KindUnavailable if the node is silent for too long.
func (p proxy) try(
	ctx context.Context, size int, silence time.Duration, request func(context.Context, fs.StripeProxy) error,
) error {
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	t := p.begin(size)
	watch := time.AfterFunc(silence, func() {
		for t.progressing() {
			if fs.Sleep(attempt, minProxySilence) != nil {
				return
			}
		}
		cancel()
	})
	defer watch.Stop()

	err := request(attempt, p.node)
	switch {
	case err == nil:
		p.reset()
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case attempt.Err() != nil:
		err = fs.E("stripe request", fs.KindUnavailable, "", err)
	}
	if kind := fs.KindOf(err); kind == fs.KindUnavailable || kind == fs.KindOther {
		p.fail(time.Now())
	}
	return err
}

// StoreFor is the node's side of fs.StripeProxy.StoreStripe. Data and busy are as for Write.
func (s *Store) StoreFor(ctx context.Context, id fs.StripeID, data []byte) (st fs.Stripe, busy bool, err error) {
	if len(data) == 0 || len(data) > fs.MaxStripe {
		return st, false, fs.Errorf("store stripe", fs.KindInvalid, "", "%d bytes of data: need 1 to %d", len(data), fs.MaxStripe)
	}
	release, err := s.admitRelayed()
	if err != nil {
		return st, false, err
	}
	st, busy, err = s.Write(ctx, id, fs.Owner{}, data)
	release(busy)
	return st, busy, proxyError(ctx, err, fs.KindNoSpace)
}

// ReadFor is the node's side of fs.StripeProxy.ReadStripe.
func (s *Store) ReadFor(ctx context.Context, e *fs.Extent, dst []byte) error {
	return proxyError(ctx, s.Read(ctx, e, 0, dst), fs.KindNotFound)
}

// proxyError turns all failures into KindOther, but for the one kind that no other node would
// change. Their details are left out, since they may name the off-site bucket.
func proxyError(ctx context.Context, err error, final fs.Kind) error {
	switch {
	case err == nil || ctx.Err() != nil:
		return err
	case fs.KindOf(err) == final:
		return final
	}
	return fs.Errorf("stripe request", fs.KindOther, "", "the node has too few disks for it; see `wakefs status` there")
}

package wire

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file serves the machines that have an fs.Scope, and carries fs.StripeProxy.

// A scopedPeer is a connection whose peer may be confined to a folder.
type scopedPeer interface {
	// Scope reports whether the peer is confined, which never changes. The scope is nil if the peer
	// is not, or if it has been revoked.
	Scope() (scope *fs.Scope, confined bool)
}

// findScope sets r.scope if the peer is confined.
func (r *request) findScope() error {
	p, ok := r.conn.peer.(scopedPeer)
	if !ok {
		return nil
	}
	scope, confined := p.Scope()
	if confined && scope == nil {
		return Revoked.refuse("call")
	}
	r.scope = scope
	return nil
}

// confine returns a session as the sender of a request may use it.
func (r *request) confine(m fs.Meta, view uint64) (fs.Meta, error) {
	if err := r.findScope(); err != nil || r.scope == nil {
		return m, err
	}
	confiner, ok := m.(fs.Confiner)
	if !ok || view != 0 {
		return nil, FolderMount.refuse("call")
	}
	return confiner.Confine(r.scope)
}

// appendGrants appends a grant for each extent to the reply, if the peer needs them.
func (r *request) appendGrants(list []fs.Extent) {
	if r.scope == nil {
		return
	}
	for i := range list {
		r.out = fs.AppendBytes(r.out, r.conn.server.grants.ForExtent(r.scope.Member, &list[i]))
	}
}

var errNoGrant = fs.Errorf("grant", fs.KindInvalid, "", "no node has granted this machine access to that data")

// StoreStripe implements fs.StripeProxy.
func (s *shardStore) StoreStripe(ctx context.Context, data []byte) (st fs.Stripe, err error) {
	cl := newCall("store stripe", mStripeStore)
	defer cl.free()
	cl.bulk = data
	if err := s.client.do(ctx, cl, true); err != nil { // the sweep collects a duplicate
		return st, err
	}
	st.Decode(&cl.d)
	return st, cl.decodeErr()
}

// ReadStripe implements fs.StripeProxy.
func (s *shardStore) ReadStripe(ctx context.Context, e *fs.Extent, dst []byte) error {
	cl := newCall("read stripe", mStripeRead)
	defer cl.free()
	part := e.Slice(e.Off, e.Off+int64(len(dst)))
	cl.req = fs.AppendBytes(part.Append(cl.req), e.Grant)
	cl.dst = dst
	return s.client.do(ctx, cl, true)
}

// ServeProxy serves fs.StripeProxy. store is as the argument of ServeRelay, and read fills dst from
// the start of an extent.
func (s *Server) ServeProxy(
	store func(ctx context.Context, data []byte) (st fs.Stripe, busy bool, err error),
	read func(ctx context.Context, e *fs.Extent, dst []byte) error,
) {
	s.registerProxy(mStripeStore, func(ctx context.Context, r *request) error {
		st, busy, err := store(ctx, r.bulk())
		if busy {
			r.in = nil // not for the pool
		}
		if err != nil {
			return err
		}
		st.Grant = s.grants.ForStripe(r.scope.Member, &st)
		r.out = st.Append(r.out)
		return nil
	})

	// These reads wait for those of other nodes, so they must leave most of the memory to such.
	reading := &budget{free: s.opts.BulkMemory / 4}
	s.registerProxy(mStripeRead, func(ctx context.Context, r *request) error {
		var e fs.Extent
		e.Decode(&r.d)
		e.Grant = r.d.String()
		if r.d.Err != nil || !s.grants.AllowsRead(r.scope.Member, &e) {
			return errNoGrant
		}

		if err := reading.acquire(ctx, int(e.Len)); err != nil {
			return err
		}
		defer reading.release(int(e.Len))
		dst, err := r.makeBulk(int(e.Len))
		if err != nil {
			return err
		}
		return read(ctx, &e, dst)
	})
}

func (s *Server) registerProxy(m method, serve func(context.Context, *request) error) {
	s.register(m, handler{class: Bulk, longPoll: true, serve: func(ctx context.Context, r *request) error {
		if err := r.findScope(); err != nil {
			return err
		}
		if r.scope == nil {
			return errNoGrant
		}
		return serve(ctx, r)
	}})
}

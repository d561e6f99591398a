package wire

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// This file has the metaSession methods for the session's lifetime, locks, leases and ID
// allocation.

// KeepAlive implements fs.Meta.
func (s *metaSession) KeepAlive(ctx context.Context, released []fs.Orphan) ([]fs.Orphan, error) {
	cl := s.newCall("keep alive", mKeepAlive)
	defer cl.free()
	cl.req = appendList(cl.req, released, appendOrphan)
	if err := s.call(ctx, cl); err != nil {
		return nil, err
	}
	return decodeList(&cl.d, decodeOrphan), cl.decodeErr()
}

// Lock implements fs.Meta. If ctx ends, Lock still waits for the server's response, so a lock
// granted at the last moment counts as success. After KindUnavailable the lock may or may not be
// held; it is safe to acquire or release it again.
func (s *metaSession) Lock(ctx context.Context, l fs.Lock) error {
	cl := s.newCall("lock", mLock)
	defer cl.free()
	cl.req = appendLock(cl.req, &l)
	return s.callLock(ctx, cl, &l)
}

func (s *metaSession) callLock(ctx context.Context, cl *call, l *fs.Lock) error {
	if !l.Wait || l.Type == fs.Unlock {
		return s.call(ctx, cl)
	}
	cl.awaitReply = true
	err := s.c.poll.do(ctx, cl, true)
	if err != nil && ctx.Err() != nil {
		switch fs.KindOf(err) {
		case fs.KindCanceled, fs.KindTimeout:
			return fs.E("lock", fs.KindInterrupted, "", ctx.Err())
		}
	}
	return err
}

// TestLock implements fs.Meta.
func (s *metaSession) TestLock(ctx context.Context, l fs.Lock) (fs.Lock, error) {
	cl := s.newCall("test lock", mTestLock)
	defer cl.free()
	cl.req = appendLock(cl.req, &l)
	if err := s.call(ctx, cl); err != nil {
		return fs.Lock{}, err
	}
	return decodeLock(&cl.d), cl.decodeErr()
}

// Changes implements fs.Meta.
func (s *metaSession) Changes(ctx context.Context, after uint64) ([]fs.Change, uint64, error) {
	cl := s.newCall("changes", mChanges)
	defer cl.free()
	cl.req = fs.AppendUint(cl.req, after)
	if err := s.c.poll.do(ctx, cl, true); err != nil {
		return nil, 0, err
	}
	next := cl.d.Uint()
	return decodeList(&cl.d, decodeChange), next, cl.decodeErr()
}

// Recalls implements fs.Meta.
func (s *metaSession) Recalls(ctx context.Context, done uint64) ([]fs.Change, uint64, error) {
	cl := s.newCall("recalls", mRecalls)
	defer cl.free()
	cl.req = fs.AppendUint(cl.req, done)
	if err := s.c.poll.do(ctx, cl, false); err != nil {
		return nil, 0, err
	}
	next := cl.d.Uint()
	return decodeList(&cl.d, decodeChange), next, cl.decodeErr()
}

// Lease implements fs.Meta.
func (s *metaSession) Lease(ctx context.Context) (uint64, error) {
	cl := s.newCall("lease", mLease)
	defer cl.free()
	if err := s.call(ctx, cl); err != nil {
		return 0, err
	}
	return cl.d.Uint(), cl.decodeErr()
}

// closeTimeout limits Close for a session without unconfirmed Txs. If the service is unreachable,
// the session expires on its own.
const closeTimeout = 2 * time.Second

// Close implements fs.Meta. It first waits until all accepted Txs are committed.
func (s *metaSession) Close(ctx context.Context) error {
	if s.hasUnconfirmed() {
		return s.close(ctx)
	}
	shortCtx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	err := s.close(shortCtx)
	if err != nil && shortCtx.Err() != nil && ctx.Err() == nil {
		s.c.forget(s)
		return nil
	}
	return err
}

// hasUnconfirmed reports whether any Tx may need replay, or a lost Tx has yet to be reported.
func (s *metaSession) hasUnconfirmed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unconfirmed.Entries()) > 0 || s.lost != nil
}

func (s *metaSession) close(ctx context.Context) error {
	err := s.Sync(ctx)
	if err == nil {
		cl := s.newCall("close session", mCloseSession)
		defer cl.free()
		err = s.call(ctx, cl)
	}
	if err == nil || fs.KindOf(err) == fs.KindStale {
		s.c.forget(s)
	}
	return err
}

// allocBlock is how many inode numbers and stripe IDs a session reserves at once. Unused ones are
// never reused.
const allocBlock = fs.MaxScopedAlloc

// idPool hands out the IDs that the session has reserved. It reserves the next block when half a
// block is left, so that callers rarely wait.
type idPool struct {
	mu        sync.Mutex
	ready     []idBlock
	reserving chan struct{} // closed when the running reservation ends; nil if there is none
	err       error         // result of the last reservation
}

type idBlock struct {
	ino    fs.Ino
	stripe fs.StripeID
	left   int
}

// Alloc implements fs.Meta.
func (s *metaSession) Alloc(ctx context.Context) (fs.Ino, fs.StripeID, error) {
	b := &s.ids
	for {
		b.mu.Lock()
		left := 0
		for i := range b.ready {
			left += b.ready[i].left
		}
		if left <= allocBlock/2 && b.reserving == nil {
			b.reserving = make(chan struct{})
			go s.reserve()
		}
		if left > 0 {
			defer b.mu.Unlock()
			x := &b.ready[0]
			ino, stripe := x.ino, x.stripe
			x.ino, x.stripe, x.left = ino+1, stripe+1, x.left-1
			if x.left == 0 {
				b.ready = b.ready[1:]
			}
			return ino, stripe, nil
		}
		reserving := b.reserving
		b.mu.Unlock()
		select {
		case <-reserving:
		case <-ctx.Done():
			return 0, 0, contextError("alloc", ctx)
		}
		b.mu.Lock()
		err := b.err
		b.mu.Unlock()
		if err != nil {
			return 0, 0, err
		}
	}
}

// reserve reserves a block of IDs. It waits for the commit: an ID is used before any Tx mentions
// it, so it must never be handed out twice.
func (s *metaSession) reserve() {
	ctx, cancel := context.WithTimeout(context.Background(), s.c.opts.Stall)
	defer cancel()
	res, err := s.Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.Alloc{Inos: allocBlock, Stripes: allocBlock}}}, fs.Committed)
	if fs.KindOf(err) == fs.KindTimeout { // not the caller's deadline, so the caller may try again
		err = fs.Errorf("alloc", fs.KindUnavailable, "", "the metadata service does not respond: %v", err)
	} else if err == nil && len(res.Ops) != 1 {
		err = fs.Errorf("alloc", fs.KindUnavailable, "", "got %d results for one operation", len(res.Ops))
	}
	b := &s.ids
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
	if err == nil {
		b.ready = append(b.ready, idBlock{fs.Ino(res.Ops[0].ID), fs.StripeID(res.Ops[0].ID2), allocBlock})
	}
	close(b.reserving)
	b.reserving = nil
}

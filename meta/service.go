package meta

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/placement"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// service is the service as one session sees it: it implements fs.Meta.
type service struct {
	n       *Node
	losses  uint64 // of the node when it was made; immutable
	current atomic.Pointer[session]
	closed  atomic.Bool
}

func newService(n *Node, s *session) *service {
	b := &service{n: n, losses: n.Losses()}
	b.current.Store(s)
	return b
}

// session is the session now: see KeepAlive.
func (b *service) session() *session { return b.current.Load() }

// Session implements fs.Meta.
func (b *service) Session() fs.SessionID { return b.session().id }

// LastSeq is the last Seq that the session gave a Tx, its reservations of numbers included.
func (b *service) LastSeq() fs.Seq {
	b.n.proposer.Lock()
	defer b.n.proposer.Unlock()
	return b.session().seq
}

// Propose implements fs.Meta.
func (b *service) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	return b.n.propose(ctx, b, tx, wait)
}

// Sync implements fs.Meta.
func (b *service) Sync(ctx context.Context) error {
	if err := b.session().alive(); err != nil {
		return err
	}
	p := &b.n.proposer
	p.Lock()
	if err := b.checkNoLoss(); err != nil {
		p.Unlock()
		return err
	}
	e, lost := b.session().last, b.session().lost
	if p.leading && e != nil {
		p.addWaiterLocked(e, needDurable)
	}
	if lost != nil {
		b.session().lost, b.session().last = nil, nil // told now, and once
	}
	p.Unlock()
	if lost != nil || e == nil {
		return lost
	}
	err := e.waitDurable(ctx)
	if err != nil && err == e.failed() {
		p.Lock()
		b.session().lost = nil
		if b.session().last == e {
			b.session().last = nil
		}
		p.Unlock()
	}
	return err
}

// Losses tells how often this node has lost what it had accepted, of any session.
func (n *Node) Losses() uint64 { return n.losses.Load() }

// checkNoLoss refuses to go on after a loss, though this node may lead again: what comes next may rest on what is gone. Whoever has the session attaches to
// it anew, here or where the lead is, and proposes again what he was promised. A node alone tells by Sync, once.
func (b *service) checkNoLoss() error {
	if b.losses == b.n.Losses() || b.n.log.SoleVoter() {
		return nil
	}
	return fs.Errorf("metadata", fs.KindUnavailable, b.n.opts.Name, "the lead was lost meanwhile, and perhaps what was accepted")
}

// Alloc implements fs.Meta.
func (b *service) Alloc(ctx context.Context) (fs.Ino, fs.StripeID, error) {
	if err := b.session().alive(); err != nil {
		return 0, 0, err
	}
	return b.session().alloc.take(ctx, b.reserve)
}

// KeepAlive implements fs.Meta. Who speaks again after his session has ended, and has not ended it himself, gets another in its place. What
// the old one held is gone: locks, and files without a name.
func (b *service) KeepAlive(ctx context.Context, released []fs.Orphan) ([]fs.Orphan, error) {
	if err := b.session().alive(); err != nil {
		if b.closed.Load() {
			return nil, err
		}
		s, err := b.n.beginSession(ctx, b.session().name)
		if err != nil {
			return nil, err
		}
		b.n.opts.Logger.Warn("a session that had ended is opened again; its locks are gone", "name", s.name, "old", b.session().id, "new", s.id)
		b.current.Store(s)
		released = nil
	}
	if !b.n.leads() {
		return nil, b.n.notLeading()
	}
	b.session().touch(b.n.opts.Clock())
	return b.n.reaper.Release(b.session().id, released), nil
}

// Lock implements fs.Meta.
func (b *service) Lock(ctx context.Context, l fs.Lock) error {
	if err := b.ready(ctx); err != nil {
		return err
	}
	if !l.Again && l.Type != fs.Unlock {
		if err := b.n.leases.AwaitLockReclaim(ctx); err != nil {
			return err
		}
	}
	return b.n.locks.Set(ctx, b.session().id, l)
}

// TestLock implements fs.Meta.
func (b *service) TestLock(ctx context.Context, l fs.Lock) (fs.Lock, error) {
	if err := b.ready(ctx); err != nil {
		return fs.Lock{}, err
	}
	return b.n.locks.Test(b.session().id, l)
}

// ready checks that the session lives and the node leads.
func (b *service) ready(ctx context.Context) error {
	if err := b.session().alive(); err != nil {
		return err
	}
	if err := b.n.leaderCheck.check(ctx); err != nil {
		return err
	}
	if err := b.checkNoLoss(); err != nil {
		return err
	}
	if !b.n.leads() {
		return b.n.notLeading()
	}
	return nil
}

// Changes implements fs.Meta.
func (b *service) Changes(ctx context.Context, after uint64) ([]fs.Change, uint64, error) {
	if err := b.session().alive(); err != nil {
		return nil, 0, err
	}
	if !b.n.leads() { // else it would wait for changes that another node knows of
		return nil, 0, b.n.notLeading()
	}
	return b.n.feed.Read(ctx, b.session().id, after)
}

// Recalls implements fs.Meta.
func (b *service) Recalls(ctx context.Context, done uint64) ([]fs.Change, uint64, error) {
	if err := b.session().alive(); err != nil {
		return nil, 0, err
	}
	if !b.n.leads() {
		return nil, 0, b.n.notLeading()
	}
	b.session().caching.Store(true)
	return b.n.leases.Poll(ctx, b.session().id, done)
}

// Lease implements fs.Meta.
func (b *service) Lease(ctx context.Context) (uint64, error) {
	at := b.n.leases.Renew(b.session().id)
	return at, b.ready(ctx) // after it: whoever leads next waits for all that this node answered while it led
}

// Speculate implements fs.Meta.
func (b *service) Speculate(o fs.SpeculateOptions) fs.Speculation { return newSpeculation(b, o) }

// Close implements fs.Meta.
func (b *service) Close(ctx context.Context) error {
	b.closed.Store(true)
	if b.session().ended.Load() {
		return nil
	}
	return b.n.endSession(ctx, b.session().id)
}

// Lookup implements fs.Namespace.
func (b *service) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	return readCached(ctx, b, func(r kv.Reader) (fs.Attr, error) { return state.Lookup(r, dir, name) },
		func(a *fs.Attr) []uint64 {
			return []uint64{b.n.leases.DentryKey(dir, name), b.n.leases.InodeKey(a.Ino)}
		})
}

// GetAttr implements fs.Namespace.
func (b *service) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	return readCached(ctx, b, func(r kv.Reader) (fs.Attr, error) { return state.GetAttr(r, ino) },
		func(*fs.Attr) []uint64 { return []uint64{b.n.leases.InodeKey(ino)} })
}

// ReadDir implements fs.Namespace.
func (b *service) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return readCached(ctx, b, func(r kv.Reader) ([]fs.Dirent, error) { return state.ReadDir(r, dir, after, limit) },
		func(list *[]fs.Dirent) []uint64 {
			keys := make([]uint64, 0, 2*len(*list)+1)
			for i := range *list {
				keys = append(keys, b.n.leases.DentryKey(dir, (*list)[i].Name), b.n.leases.InodeKey((*list)[i].Attr.Ino))
			}
			return append(keys, b.n.leases.InodeKey(dir)) // also of an empty one
		})
}

// Names implements fs.Namespace.
func (b *service) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return read(ctx, b, func(r kv.Reader) ([]fs.Dirent, error) { return state.Names(r, dir, after, limit) })
}

// Readlink implements fs.Namespace.
func (b *service) Readlink(ctx context.Context, ino fs.Ino) (string, error) {
	return read(ctx, b, func(r kv.Reader) (string, error) { return state.Readlink(r, ino) })
}

// GetXattr implements fs.Namespace.
func (b *service) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	return read(ctx, b, func(r kv.Reader) ([]byte, error) { return state.GetXattr(r, ino, name) })
}

// ListXattr implements fs.Namespace.
func (b *service) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	return read(ctx, b, func(r kv.Reader) ([]string, error) { return state.ListXattr(r, ino) })
}

// fileExtents is the answer of Extents.
type fileExtents struct {
	attr    fs.Attr
	extents []fs.Extent
}

// Extents implements fs.Namespace.
func (b *service) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	out, err := read(ctx, b, func(r kv.Reader) (fileExtents, error) {
		a, e, err := state.Extents(r, ino, off, length)
		return fileExtents{a, e}, err
	})
	return out.attr, out.extents, err
}

// Path implements fs.Namespace.
func (b *service) Path(ctx context.Context, ino fs.Ino) (string, error) {
	return read(ctx, b, func(r kv.Reader) (string, error) { return state.Path(r, ino) })
}

// Triggers implements fs.Invocations.
func (b *service) Triggers(ctx context.Context) ([]fs.Trigger, error) {
	return read(ctx, b, state.Triggers)
}

// TriggerVersions implements fs.Invocations.
func (b *service) TriggerVersions(ctx context.Context, name string) ([]fs.TriggerVersion, error) {
	return read(ctx, b, func(r kv.Reader) ([]fs.TriggerVersion, error) { return state.TriggerVersions(r, name) })
}

// TriggerSource implements fs.Invocations.
func (b *service) TriggerSource(ctx context.Context, name, version string) ([]byte, error) {
	return read(ctx, b, func(r kv.Reader) ([]byte, error) { return state.TriggerSource(r, name, version) })
}

// Waiting implements fs.Invocations.
func (b *service) Waiting(ctx context.Context, trigger string, after fs.InvocationID, limit int, wait bool) ([]fs.Invocation, error) {
	for {
		news := b.n.invocations.wait()
		out, err := readOwn(ctx, b, func(r kv.Reader) ([]fs.Invocation, error) { return state.Waiting(r, trigger, after, limit) })
		if err != nil || len(out) > 0 || !wait || limit <= 0 {
			return out, err
		}
		select {
		case <-news:
		case <-ctx.Done():
			return nil, fs.E("waiting", fs.KindOf(ctx.Err()), "", ctx.Err())
		}
	}
}

// DeadLetters implements fs.Invocations.
func (b *service) DeadLetters(ctx context.Context, trigger string, after fs.InvocationID, limit int) ([]fs.Invocation, error) {
	return read(ctx, b, func(r kv.Reader) ([]fs.Invocation, error) { return state.DeadLetters(r, trigger, after, limit) })
}

// Invocation implements fs.Invocations.
func (b *service) Invocation(ctx context.Context, id fs.InvocationID) (fs.Invocation, error) {
	return read(ctx, b, func(r kv.Reader) (fs.Invocation, error) { return state.GetInvocation(r, id) })
}

// Stripe implements fs.Maintenance.
func (b *service) Stripe(ctx context.Context, id fs.StripeID) (fs.Stripe, error) {
	return read(ctx, b, func(r kv.Reader) (fs.Stripe, error) { return state.GetStripe(r, id) })
}

// listBatch is how many records one read visits while it keeps changes out.
const listBatch = 1024

// Stripes implements fs.Maintenance. A long list is of several moments.
func (b *service) Stripes(ctx context.Context, want fs.StripeFilter, after fs.StripeID, limit int) ([]fs.Stripe, error) {
	return inBatches(limit, func(max int, last *fs.Stripe) ([]fs.Stripe, error) {
		if last != nil {
			after = last.ID
		}
		return read(ctx, b, func(r kv.Reader) ([]fs.Stripe, error) { return state.Stripes(r, want, after, max) })
	})
}

// Inodes implements fs.Maintenance. A long list is of several moments.
func (b *service) Inodes(ctx context.Context, after fs.Ino, limit int) ([]fs.Attr, error) {
	return inBatches(limit, func(max int, last *fs.Attr) ([]fs.Attr, error) {
		if last != nil {
			after = last.Ino
		}
		return read(ctx, b, func(r kv.Reader) ([]fs.Attr, error) { return state.Inodes(r, after, max) })
	})
}

// Misplaced implements fs.Maintenance.
func (b *service) Misplaced(ctx context.Context, what fs.Misplacement, from fs.Spot) (out fs.Misplaced, err error) {
	for range 32 {
		part, err := read(ctx, b, func(r kv.Reader) (fs.Misplaced, error) { return state.Misplaced(r, what, from, listBatch) })
		if err != nil {
			return fs.Misplaced{}, err
		}
		from = part.Next
		out = fs.Misplaced{Files: append(out.Files, part.Files...), Looked: out.Looked + part.Looked, Next: part.Next}
		if from == (fs.Spot{}) || len(out.Files) >= listBatch {
			break
		}
	}
	out.Files = slices.Compact(out.Files)
	return out, nil
}

func inBatches[T any](limit int, next func(max int, last *T) ([]T, error)) ([]T, error) {
	var out []T
	var last *T
	for len(out) < limit {
		want := min(limit-len(out), listBatch)
		part, err := next(want, last)
		if err != nil {
			return nil, err
		}
		out = append(out, part...)
		if len(part) < want {
			break
		}
		last = &part[len(part)-1]
	}
	return out, nil
}

// Status implements fs.Maintenance.
func (b *service) Status(ctx context.Context) (fs.MetaStatus, error) {
	if err := b.ready(ctx); err != nil {
		return fs.MetaStatus{}, err
	}
	if err := b.n.proposer.drain(ctx); err != nil { // the counters are of what is applied
		return fs.MetaStatus{}, err
	}
	return b.n.Status()
}

// Note implements fs.Maintenance.
func (b *service) Note(ctx context.Context, name string) ([]byte, error) {
	return read(ctx, b, func(r kv.Reader) ([]byte, error) { return state.Note(r, name) })
}

// Members implements fs.Maintenance.
func (b *service) Members(ctx context.Context) ([]fs.Member, error) {
	return read(ctx, b, state.Members)
}

// ReportStatus implements fs.Maintenance.
func (b *service) ReportStatus(ctx context.Context, status []fs.ServerStatus) (fs.ClusterMap, error) {
	if err := b.ready(ctx); err != nil {
		return fs.ClusterMap{}, err
	}
	b.n.placer.Report(status)
	return b.ClusterMap(ctx)
}

// ClusterMap implements fs.Maintenance.
func (b *service) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	m, err := read(ctx, b, placement.ReadMap)
	if err != nil {
		return fs.ClusterMap{}, err
	}
	m.Scores = make([]float64, len(m.Servers))
	m.Status = make([]fs.ServerStatus, len(m.Servers))
	for i := range m.Servers {
		m.Scores[i] = b.n.placer.Score(m.Servers[i].ID)
		m.Status[i] = b.n.collector.CountAsFree(b.n.placer.Status(m.Servers[i].ID))
	}
	return m, nil
}

// StatFS implements fs.Namespace. It does not wait for what others were promised: sizes are
// of some moment anyway.
func (b *service) StatFS(ctx context.Context) (fs.StatFS, error) {
	type sizes struct {
		c state.Counters
		m fs.ClusterMap
	}
	s, err := readOwn(ctx, b, func(r kv.Reader) (s sizes, err error) {
		if s.c, err = state.GetCounters(r); err == nil {
			s.m, err = placement.ReadMap(r)
		}
		return s, err
	})
	if err != nil {
		return fs.StatFS{}, err
	}
	capacity, free := b.n.placer.Space(&s.m, b.n.collector.CountAsFree)
	return fs.StatFS{Capacity: capacity, Free: free, Inodes: s.c.Inodes}, nil
}

package host

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// Nothing of a call is durable before its commit, so a file need not wait for the disks when it is
// closed. The call's client puts all small writes into their operations. A batcher takes out those
// that the Tx has no room for, and stores many of them at once, so that the disks sync them
// together.
//
// The group of a stripe is known only once it is stored. Until then its operation names noGroup,
// and the batcher corrects what it reads from the transaction. Host.Fold leaves no such operation.

const (
	// inlineMax is how many bytes of one write stay in the Tx, and inlineTotal how many of all. The
	// Tx of a call on another node must fit into one message.
	inlineMax   = 16 << 10
	inlineTotal = 4 << 20

	// batchedMax is the size in bytes above which a write is worth a sync of its own.
	batchedMax = 1 << 20
	// A batch is stored once it has batchBytes, or batchStripes.
	batchBytes   = 4 << 20
	batchStripes = 256

	noGroup = ^fs.PGID(0)
)

// A stripeWriter is the part of client.Stripes that a batcher needs.
type stripeWriter interface {
	Write(ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte) (st fs.Stripe, busy bool, err error)
}

var _ stripeWriter = (*client.Stripes)(nil)

// A batcher is a transaction that stores the data of its commits later.
type batcher struct {
	fs.Speculation
	stripes stripeWriter

	inlined int // bytes that it has left in the Tx
	waiting map[fs.StripeID]unstored
	bytes   int                       // in waiting
	stored  map[fs.StripeID]fs.Stripe // by the ID in their operations
}

// unstored is the content of a stripe that no disk has yet.
type unstored struct {
	owner fs.Owner
	data  []byte
}

func newBatcher(spec fs.Speculation, stripes stripeWriter) *batcher {
	return &batcher{
		Speculation: spec, stripes: stripes, waiting: map[fs.StripeID]unstored{}, stored: map[fs.StripeID]fs.Stripe{},
	}
}

// Propose implements fs.Speculation. It also returns the errors of storing earlier data.
func (b *batcher) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	i := slices.IndexFunc(tx.Ops, func(op fs.Op) bool { return inlineBytes(op) > 0 })
	if i < 0 {
		return b.Speculation.Propose(ctx, tx, wait)
	}

	size := inlineBytes(tx.Ops[i])
	if size <= inlineMax && b.inlined+size <= inlineTotal {
		b.inlined += size
		return b.Speculation.Propose(ctx, tx, wait)
	}

	if b.bytes+size > batchBytes || len(b.waiting) == batchStripes {
		if err := b.store(ctx); err != nil {
			return fs.Result{}, err
		}
	}
	_, id, err := b.Alloc(ctx)
	if err != nil {
		return fs.Result{}, err
	}

	commit, content := striped(tx.Ops[i].(*fs.Commit), id, size)
	changed := *tx
	changed.Ops = slices.Clone(tx.Ops)
	changed.Ops[i] = commit

	res, err := b.Speculation.Propose(ctx, &changed, wait)
	if err == nil || fs.Undecided(err) {
		b.waiting[id] = content
		b.bytes += size
	}
	return res, err
}

// inlineBytes returns how much data an operation carries. A client's commit has either that, or
// stripes.
func inlineBytes(op fs.Op) (size int) {
	if commit, ok := op.(*fs.Commit); ok {
		for i := range commit.Extents {
			size += len(commit.Extents[i].Inline)
		}
	}
	return size
}

// striped returns a copy of a commit that refers to a new stripe in place of its data.
func striped(op *fs.Commit, id fs.StripeID, size int) (*fs.Commit, unstored) {
	commit := *op
	commit.Stripes = []fs.Stripe{{ID: id, PG: noGroup, Len: uint32(size)}}
	commit.Extents = nil

	data := make([]byte, 0, size)
	for _, e := range op.Extents {
		commit.Extents = append(commit.Extents, fs.Extent{
			Off: e.Off, Len: e.Len, PG: noGroup, Stripe: id, StripeLen: uint32(size), StripeOff: uint32(len(data)),
		})
		data = append(data, e.Inline...)
	}
	return &commit, unstored{fs.Owner{Ino: op.Ino, Off: op.Extents[0].Off}, data}
}

// store writes all waiting stripes at once. Those that fail go on waiting.
func (b *batcher) store(ctx context.Context) (failure error) {
	type outcome struct {
		id     fs.StripeID
		stripe fs.Stripe
		err    error
	}

	var writes sync.WaitGroup
	outcomes := make(chan outcome, len(b.waiting))
	for id, content := range b.waiting {
		writes.Go(func() {
			st, _, err := b.stripes.Write(ctx, id, content.owner, content.data) // the data is never reused
			outcomes <- outcome{id, st, err}
		})
	}
	writes.Wait()
	close(outcomes)

	for o := range outcomes {
		failure = cmp.Or(failure, o.err)
		if o.err == nil {
			b.stored[o.id] = o.stripe
			b.bytes -= len(b.waiting[o.id].data)
			delete(b.waiting, o.id)
		}
	}
	return failure
}

// drop gives up a stripe of the transaction. It returns the stripe on the disks, if there is one.
func (b *batcher) drop(st fs.Stripe) (onDisks fs.Stripe, ok bool) {
	if st.PG != noGroup {
		return st, true
	}

	b.bytes -= len(b.waiting[st.ID].data)
	delete(b.waiting, st.ID)
	onDisks, ok = b.stored[st.ID]
	return onDisks, ok
}

// Extents implements fs.Speculation.
func (b *batcher) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	a, extents, err := b.Speculation.Extents(ctx, ino, off, length)
	for i := range extents {
		e := &extents[i]
		if content, waits := b.waiting[e.Stripe]; waits {
			*e = fs.Extent{Off: e.Off, Len: e.Len, Inline: content.data[e.StripeOff:][:e.Len]}
		} else {
			b.locate(e)
		}
	}
	return a, extents, err
}

// locate points an extent at the place where its stripe has been stored.
func (b *batcher) locate(e *fs.Extent) {
	if st, ok := b.stored[e.Stripe]; ok {
		e.PG = st.PG
		e.Stripe = st.ID
	}
}

// finish stores what still waits, and replaces the commits in ops by ones with the real stripes.
func (b *batcher) finish(ctx context.Context, ops []fs.Op) error {
	if err := b.store(ctx); err != nil {
		return err
	}

	for i, op := range ops {
		early, ok := op.(*fs.Commit)
		if !ok || len(early.Stripes) == 0 || early.Stripes[0].PG != noGroup {
			continue
		}

		commit := *early
		commit.Stripes = []fs.Stripe{b.stored[early.Stripes[0].ID]}
		commit.Extents = slices.Clone(early.Extents)
		for j := range commit.Extents {
			b.locate(&commit.Extents[j])
		}
		ops[i] = &commit
	}
	return nil
}

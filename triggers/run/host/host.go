// Package host is the file system as one call of a function sees it: a client inside an optimistic
// transaction, with the rights of the function's owner.
//
// A Host serves the calls of package wake (paths.go, open.go, file.go), and collects their changes
// in a Tx. Its user then commits the result of Fold while it holds the locks of LockClaims, or
// calls Abandon, and closes the View. A Resolver keeps symbolic links from leading a function to
// other users' files, and fence.go a confined function within its folders. ownfiles.go serves the
// files of the function's version, and work.go its work folder. claims.go keeps programs away from
// databases that a mount has in use. results.go and origins.go let package result give derived
// files their permissions. peek.go looks at what a program was not shown. whole.go keeps a call
// from files that are being written. cache.go saves requests to the leader, and batch.go syncs.
// state.go creates the function's folder in /state. appends.go lets calls share a log.
//
// inputs.go and outputs.go record what the call reads and writes. From that record, finish.go and
// moves.go see to it that no file gains a reader, and tables.go extends that to the rows of earlier
// calls. collisions.go and kept.go see to it that no file loses its result to another, and
// effects.go tells whether the call may be repeated. overlap.go compares two runs of one call.
package host

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/internal/fold"
	"github.com/wakefs/wakefs/triggers/run/internal/rebase"
	"github.com/wakefs/wakefs/triggers/run/internal/written"
	"github.com/wakefs/wakefs/triggers/script"
)

// Host is the file system as one invocation sees and changes it: a client inside an optimistic
// transaction. It has the methods of worker.Host for files and for the network, and is not safe for
// concurrent use.
type Host struct {
	egress.Scope
	// CheckStored fails if data of the call's Tx has waited so long that the disks no longer have
	// it.
	CheckStored func(context.Context, *fs.Tx) error
	// Writing, if set, reports whether the only mount of the node has a file open for writing.
	Writing func(fs.Ino) bool
	// Account, if set, decides who owns a result; see result.Deriver.
	Account func(uid uint32) (*fs.Cred, error)

	ctx   context.Context
	meta  fs.Meta // the session, outside the transaction
	view  fs.Speculation
	batch *batcher       // around view
	cache *cache         // around batch
	spec  fs.Speculation // the outermost of these
	c     *client.Client
	cred  fs.Cred
	clock func() int64
	own   *ownFiles // nil if the function has none
	state string    // see OfferState; empty if there is none
	work  workFolder
	held  map[string][]origin // by path; see HoldSource
	named namedSources
	// function is nil unless the Host serves a function; see Declare.
	function *script.Spec
	inputs   inputs
	outputs  outputs
	again    atomic.Bool
	// umask is that of a program, while it creates a file or directory.
	umask uint32
	// paths resolves every path of the function; the client's own methods follow any link.
	paths Resolver
	// unread is set when the content of a file could not be read.
	unread  bool
	wrote   written.List
	claims  claims
	appends appends
	whole   whole
	reads   rebase.Reads
	// setDirACL is set once the call has changed an ACL of a directory.
	setDirACL bool
	// inherited has the stripes of the earlier run; see Rerun.
	inherited map[fs.StripeID]bool
	resized   Resizes
}

// New begins a transaction with the rights of t. call is its first invocation, or 0.
func New(ctx context.Context, meta fs.Meta, stripes *client.Stripes, clock func() int64, t *fs.Trigger,
	chain []string, call fs.InvocationID,
) *Host {
	h := &Host{ctx: ctx, meta: meta, cred: t.Owner, clock: clock}
	h.view = meta.Speculate(fs.SpeculateOptions{Cred: t.Owner, Chain: chain, Time: clock(), Call: call})
	h.batch = newBatcher(h.view, stripes)
	h.cache = newCache(h.batch, t.Owner.UID)
	h.cache.remote, _ = h.view.(fs.RemoteSpeculation)
	h.spec = h.cache

	h.c = client.New(client.Options{Meta: h.spec, Stripes: stripes, Clock: clock, InlineMax: batchedMax})
	h.CheckStored = h.c.BeginLongTx()
	h.paths = Resolver{Client: h.c, UID: t.Owner.UID, reads: &h.reads, cache: h.cache}
	return h
}

// Fold returns the Tx to commit, once all of its data is on the disks. It lacks the files that the
// call has created and removed again. The call must have ended. The errors are an *UnsafeError,
// and those of the metadata and of client.Stripes.Write.
func (h *Host) Fold(ctx context.Context) (*fs.Tx, error) {
	err := h.finish()
	tx := h.Tx()
	if err != nil {
		return nil, err
	}
	ops, unused := fold.Ops(tx)
	ops, leftOut := h.outputs.withoutLeftOut(ops)
	h.deleteStripes(ctx, append(unused, leftOut...))

	folded := *tx
	folded.Ops = ops
	h.outputs.silenceReplaced(folded.Ops)
	if err := h.batch.finish(h.ctx, folded.Ops); err != nil {
		return nil, err
	}
	return &folded, nil
}

// sealFrom is the number of operations from which a Tx is worth a request to Seal.
const sealFrom = 1024

// Seal frees what the call has needed only while it ran, before the commit of its tx takes memory
// too. Nothing can be read from the View afterwards.
func (h *Host) Seal(ctx context.Context, tx *fs.Tx) error {
	if len(tx.Ops) < sealFrom {
		return nil
	}
	*h.cache = *newCache(h.batch, h.cred.UID)
	return h.view.Seal(ctx)
}

// Abandon deletes the shards that the invocation stored and that will never be committed.
func (h *Host) Abandon(ctx context.Context) {
	for _, op := range h.spec.Tx().Ops {
		if c, ok := op.(*fs.Commit); ok {
			h.deleteStripes(ctx, c.Stripes)
		}
	}
}

func (h *Host) deleteStripes(ctx context.Context, list []fs.Stripe) {
	for _, st := range list {
		if onDisks, ok := h.batch.drop(st); ok && !h.inherited[st.ID] {
			_ = h.c.Stripes().Delete(ctx, onDisks) // the janitor's sweep finds what is left
		}
	}
}

// Tx returns the reads and writes of the transaction so far; see Fold. Normally the Tx may commit
// as of its earlier read view. But the disks may no longer have that view's data, so after a failed
// read the Tx keeps only the ordinary preconditions, and commits as of now.
func (h *Host) Tx() *fs.Tx {
	tx := h.spec.Tx()
	if h.unread {
		tx.Pre = slices.DeleteFunc(tx.Pre, func(p fs.Pre) bool { return p.Kind > fs.PreEntry })
	}
	return h.appends.relax(tx)
}

// View returns the transaction for reads of metadata. The caller must close it.
func (h *Host) View() fs.Speculation { return h.view }

// Rebase returns tx with preconditions that accept the harmless changes since its reads, or nil if
// there was another change.
func (h *Host) Rebase(ctx context.Context, meta fs.Meta, tx *fs.Tx) *fs.Tx {
	return h.reads.Rebase(ctx, meta, tx)
}

// Wrote returns the paths of the first few files that the call has written or moved.
func (h *Host) Wrote(redact func(string) string) []string { return h.wrote.Paths(redact) }

// Refusal explains the last symbolic link that was not followed, and the last path that confinement
// has denied. It is nil if there was neither.
func (h *Host) Refusal() error {
	if h.paths.fence == nil {
		return h.paths.refused
	}
	return errors.Join(h.paths.refused, h.paths.fence.refused)
}

package client

import (
	"bytes"
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// The janitor deletes shards that no Tx has referred to for a day, because their writer has
// probably died, and the removal of a disk waits only an hour for them. But the writer may only
// have been suspended, cut off or refused, and even its Tx may wait that long. So a writer that is
// late looks whether the shards are still there.

// storedAt says when a writer began to store a stripe.
type storedAt struct {
	wall      int64 // ns; it also passes while the machine is suspended
	monotonic time.Time
	session   fs.SessionID // its end shows a long absence even if both clocks have stood still
}

func (c *Client) storingNow() storedAt { return storedAt{c.o.Clock(), time.Now(), c.o.Meta.Session()} }

func (c *Client) isLate(at storedAt) bool {
	passed := max(time.Duration(c.o.Clock()-at.wall), time.Since(at.monotonic))
	return passed > fs.LateCommit || c.o.Meta.Session() != at.session
}

// renewIfLate makes sure of a stripe that has just been committed, and that the janitor therefore
// spares from now on. If it is gone, its data is stored again.
func (c *Client) renewIfLate(ctx context.Context, at storedAt, st fs.Stripe, ino fs.Ino, data []byte) error {
	if !c.isLate(at) {
		return nil
	}
	ctx, owner := context.WithoutCancel(ctx), fs.Owner{Ino: ino}
	err := c.checkStripe(ctx, st, owner)
	if err != nil && !c.confined() {
		err = c.storeAgain(ctx, st, owner, data)
	}
	if err != nil {
		return errLate(err)
	}
	return nil
}

// checkStripe returns an error if a stripe is gone, and repairs it if this machine may.
func (c *Client) checkStripe(ctx context.Context, st fs.Stripe, owner fs.Owner) error {
	if c.confined() {
		return c.readWhole(ctx, st)
	}
	_, err := c.stripes.Repair(ctx, st, owner)
	return err
}

// readWhole reads a stripe, and waits out an outage for that.
func (c *Client) readWhole(ctx context.Context, st fs.Stripe) error {
	whole := &fs.Extent{Len: int64(st.Len), PG: st.PG, Stripe: st.ID, StripeLen: st.Len, Grant: st.Grant}
	return c.stripes.Read(ctx, whole, 0, make([]byte, st.Len))
}

// storeAgain puts the shards of a stripe back, once it is certain that too few are left. A failed
// attempt deletes those.
func (c *Client) storeAgain(ctx context.Context, st fs.Stripe, owner fs.Owner, data []byte) error {
	err := c.readWhole(ctx, st)
	if err == nil || !Gone(err) {
		return err
	}
	if err := c.stripes.Refresh(ctx); err != nil {
		return err
	}
	pg, err := c.stripes.Group(ctx, st.PG)
	if err == nil {
		_, _, err = c.stripes.TryWriteTo(ctx, pg, st.ID, owner, bytes.Clone(data)) // for stragglers
	}
	return err
}

// BeginLongTx is for a transaction that stores data long before it commits. Call the returned
// function just before the commit: it fails if data that was stored in between is gone.
func (c *Client) BeginLongTx() (check func(context.Context, *fs.Tx) error) {
	began := c.storingNow()
	return func(ctx context.Context, tx *fs.Tx) error {
		var content Content
		for _, op := range tx.Ops {
			if commit, ok := op.(*fs.Commit); ok {
				content.Stripes = append(content.Stripes, commit.Stripes...)
			}
		}
		return c.checkIfLate(ctx, began, &content)
	}
}

// checkIfLate is for content whose data is no longer in memory, before its commit.
func (c *Client) checkIfLate(ctx context.Context, at storedAt, content *Content) error {
	if !c.isLate(at) {
		return nil
	}
	for _, st := range content.Stripes {
		if err := c.checkStripe(ctx, st, fs.Owner{}); err != nil {
			return errLate(err)
		}
	}
	return nil
}

func errLate(cause error) error {
	return fs.Errorf("write", fs.KindCorrupt, "",
		"data has waited so long for its commit that the disks no longer have it; write the file again: %v", cause)
}

// renewLate calls renewIfLate for the buffers of a commit. The open handles keep its error, since
// the commit may have been made in the background.
func (f *file) renewLate(ctx context.Context, op *fs.Commit, bufs []*buffer) (failure error) {
	stripes := op.Stripes // in the order of their buffers
	for _, b := range bufs {
		if len(stripes) == 0 || stripes[0].ID != b.stripe.ID {
			continue
		}
		stripes = stripes[1:]
		if err := f.c.renewIfLate(ctx, b.storedAt, b.stripe, f.ino, b.data); err != nil {
			failure = err
		}
	}
	if failure != nil {
		f.beginFailure(failure)
		f.endFailure()
	}
	return failure
}

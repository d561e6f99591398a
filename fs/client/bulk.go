package client

import (
	"bytes"
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// MaxBulk is the size of the largest file that a Bulk can create, in bytes.
const MaxBulk = 256 << 10

const (
	bulkFiles   = 256     // files per Tx
	bulkBatches = 4       // batches being stored concurrently
	bulkXattrs  = 1 << 20 // approximate bytes of extended attributes per Tx
)

// NewFile describes an inode for a Bulk to create.
type NewFile struct {
	Parent fs.Ino // may be a directory added earlier to the same Bulk
	Name   string
	Mode   uint32 // type and permission bits
	Target string // of a symbolic link
	Data   []byte // of a regular file, at most MaxBulk bytes
	Mtime  int64  // ns
	Owner  *fs.Cred
	SetGID bool          // Parent is setgid; Owner, if set, overrides the inherited group
	Xattrs []fs.SetXattr // with Ino unset; any ACLs must agree with Mode
}

// Bulk creates many small files and directories in batches. A batch of hundreds of files takes one
// stripe and one Tx. The files are durable after Close, and may be visible earlier. A Bulk is not
// safe for concurrent use.
type Bulk struct {
	c    *Client
	cred *fs.Cred
	ctx  context.Context
	// failed is called, on another goroutine, for each file that could not be created.
	failed func(*NewFile, error)

	cur     *batch
	batches chan *batch // in order
	done    sync.WaitGroup
	err     error // the first error not specific to one file; set before done
}

// batch holds the files of one Tx.
type batch struct {
	files    []NewFile
	inos     []fs.Ino
	at       []uint32 // each file's offset in data
	data     []byte
	xattrs   int           // bytes
	stored   chan struct{} // closed once data is stored
	stripe   fs.Stripe
	storedAt storedAt
	busy     bool
	err      error
}

// NewBulk returns a Bulk that acts as cred, subject to permission checks. It calls failed, on
// another goroutine, for each file that cannot be created.
func (c *Client) NewBulk(ctx context.Context, cred *fs.Cred, failed func(*NewFile, error)) *Bulk {
	b := &Bulk{c: c, cred: cred, ctx: ctx, failed: failed, batches: make(chan *batch, bulkBatches-1)}
	b.done.Go(b.propose)
	return b
}

// Add queues a file and returns its inode number. The caller may reuse f.Data afterwards. An error
// applies to all later files as well.
func (b *Bulk) Add(f NewFile) (fs.Ino, error) {
	ino, _, err := b.c.meta.Alloc(b.ctx)
	if err != nil {
		return 0, err
	}
	if b.cur != nil &&
		(len(b.cur.files) == bulkFiles || len(b.cur.data)+len(f.Data) > fs.MaxStripe || b.cur.xattrs > bulkXattrs) {
		b.send()
	}
	if b.cur == nil {
		b.cur = &batch{stored: make(chan struct{})}
	}
	if len(f.Data) > 0 && b.cur.data == nil {
		b.cur.data = stripe.GetBuffer(fs.MaxStripe)
	}
	b.cur.at = append(b.cur.at, uint32(len(b.cur.data)))
	b.cur.data = append(b.cur.data, f.Data...)
	f.Data = b.cur.data[len(b.cur.data)-len(f.Data):]
	for i := range f.Xattrs {
		b.cur.xattrs += len(f.Xattrs[i].Value)
	}
	b.cur.files, b.cur.inos = append(b.cur.files, f), append(b.cur.inos, ino)
	return ino, b.ctx.Err()
}

// Flush waits until all files added so far are visible.
func (b *Bulk) Flush() {
	b.send()
	marker := &batch{stored: make(chan struct{})}
	b.batches <- marker
	<-marker.stored
}

// Close waits until all files are durable. It returns the first error that was not specific to one
// file.
func (b *Bulk) Close() error {
	b.send()
	close(b.batches)
	b.done.Wait()
	if b.err != nil {
		return b.err
	}
	return b.c.meta.Sync(b.ctx)
}

// send stores the current batch in the background, while the caller fills the next.
func (b *Bulk) send() {
	x := b.cur
	b.cur = nil
	if x == nil {
		return
	}
	b.batches <- x // blocks if too many batches are in flight
	if len(x.data) == 0 {
		close(x.stored)
		return
	}
	go func() {
		defer close(x.stored)
		_, id, err := b.c.meta.Alloc(b.ctx)
		if err == nil {
			x.storedAt = b.c.storingNow()
			x.stripe, x.busy, err = b.c.stripes.Write(b.ctx, id, fs.Owner{Ino: x.inos[0]}, x.data)
		}
		x.err = err
	}()
}

// propose creates the files of each batch, in order, once its data is stored.
func (b *Bulk) propose() {
	for x := range b.batches {
		if len(x.files) == 0 { // a marker from Flush
			close(x.stored)
			continue
		}
		<-x.stored
		if b.err == nil {
			b.err = x.err
		}
		if b.err != nil {
			continue
		}
		b.err = b.make(x)
		if x.data != nil && !x.busy {
			stripe.PutBuffer(x.data)
		}
	}
}

// make creates the files of a batch, and reports individual failures to b.failed. An error means
// that the outcome is unknown.
func (b *Bulk) make(x *batch) error {
	all := make([]int, len(x.files))
	for i := range all {
		all[i] = i
	}
	err := b.tx(x, all, len(x.data) > 0)
	if err == nil {
		return b.renewLate(x)
	}
	if fs.Undecided(err) { // the files may exist, so their stripe must stay
		return err
	}
	// At least one file was refused. Retry each in its own Tx.
	used := false
	for i := range x.files {
		first := len(x.files[i].Data) > 0 && !used
		err := b.tx(x, []int{i}, first)
		if fs.KindOf(err) == fs.KindInvalid && used && len(x.files[i].Data) > 0 {
			err = b.makeAlone(x, i) // the stripe seemed to be mostly garbage, and has been moved
		}
		switch {
		case fs.Undecided(err):
			return err
		case err != nil:
			b.failed(&x.files[i], err)
		case first:
			used = true
		}
	}
	if used {
		return b.renewLate(x)
	}
	if len(x.data) > 0 {
		_ = b.c.stripes.Delete(b.ctx, x.stripe) // the janitor sweeps any shards that remain
	}
	return nil
}

// renewLate calls renewIfLate for a batch that has been committed.
func (b *Bulk) renewLate(x *batch) error {
	if len(x.data) == 0 {
		return nil
	}
	return b.c.renewIfLate(b.ctx, x.storedAt, x.stripe, x.inos[0], x.data)
}

// makeAlone creates a file of a batch with a stripe of its own.
func (b *Bulk) makeAlone(x *batch, i int) error {
	_, id, err := b.c.meta.Alloc(b.ctx)
	if err != nil {
		return err
	}
	alone := &batch{files: x.files[i : i+1], inos: x.inos[i : i+1], at: []uint32{0}}
	alone.data, alone.storedAt = bytes.Clone(x.files[i].Data), b.c.storingNow()
	alone.stripe, _, err = b.c.stripes.Write(b.ctx, id, fs.Owner{Ino: x.inos[i]}, alone.data)
	if err != nil {
		return err
	}
	err = b.tx(alone, []int{0}, true)
	if err == nil {
		return b.renewLate(alone)
	}
	if !fs.Undecided(err) {
		_ = b.c.stripes.Delete(b.ctx, alone.stripe) // the janitor sweeps any shards that remain
	}
	return err
}

// tx creates some files of a batch in one Tx. If bring is set, the first file with data registers
// the stripe.
func (b *Bulk) tx(x *batch, files []int, bring bool) error {
	tx := &fs.Tx{Time: b.c.o.Clock(), Cred: *b.cred, Check: true}
	for _, i := range files {
		f, ino := &x.files[i], x.inos[i]
		tx.Ops = append(tx.Ops, &fs.Create{Parent: f.Parent, Name: f.Name, Ino: ino, Mode: f.Mode, Target: f.Target})
		if f.Mode&fs.ModeType == fs.ModeRegular {
			op := &fs.Commit{Ino: ino, Mtime: f.Mtime, Close: true}
			if len(f.Data) > 0 {
				st := &x.stripe
				op.Extents = []fs.Extent{{Len: int64(len(f.Data)), PG: st.PG, Stripe: st.ID, StripeLen: st.Len,
					StripeOff: x.at[i]}}
				if bring {
					op.Stripes, bring = []fs.Stripe{*st}, false
				}
			}
			tx.Ops = append(tx.Ops, op)
		}
		if f.Mode&fs.ModeType == fs.ModeSymlink {
			tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: ino, Set: fs.SetMtime, Mtime: f.Mtime})
		}
		chown := f.Owner != nil && (f.SetGID || f.Owner.UID != b.cred.UID || f.Owner.GID != b.cred.GID)
		if chown {
			tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: ino, Set: fs.SetUID | fs.SetGID, UID: f.Owner.UID, GID: f.Owner.GID})
		}
		for _, x := range f.Xattrs { // after the chown, which clears file capabilities
			x.Ino = ino
			tx.Ops = append(tx.Ops, &x)
		}
		// Restore the mode: a chown clears setuid, and a directory inherits setgid from its parent.
		if chown && (f.Mode&(fs.ModeSetUID|fs.ModeSetGID) != 0 || f.SetGID && f.Mode&fs.ModeType == fs.ModeDir) ||
			len(f.Xattrs) > 0 {
			tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: ino, Set: fs.SetMode, Mode: f.Mode})
		}
	}
	_, err := b.c.meta.Propose(b.ctx, tx, fs.Accepted)
	return err
}

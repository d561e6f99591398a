package client

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// MaxBulk is how many bytes a file may have that Bulk makes.
const MaxBulk = 256 << 10

const (
	bulkFiles   = 256     // in one Tx
	bulkBatches = 4       // on their way to the disks
	bulkXattrs  = 1 << 20 // bytes of attributes in one Tx, about
)

// NewFile is an inode that Bulk makes.
type NewFile struct {
	Parent fs.Ino // also one that this Bulk has made before
	Name   string
	Mode   uint32 // type and permission bits
	Target string // of a symbolic link
	Data   []byte // of a regular file, at most MaxBulk bytes
	Mtime  int64  // ns
	Owner  *fs.Cred
	SetGID bool          // Parent gives what is made in it its group, which is not to be if there is an Owner
	Xattrs []fs.SetXattr // without Ino; ACLs among them agree with Mode
}

// Bulk makes many small files and directories: the bytes of hundreds of files are one stripe, and all of them one Tx, which is durable after Close. Readers may
// see them before. Add and Close are for one goroutine.
type Bulk struct {
	c    *Client
	cred *fs.Cred
	ctx  context.Context
	// Failed is told of each file that could not be made, by another goroutine.
	failed func(*NewFile, error)

	cur     *batch
	batches chan *batch // in order
	done    sync.WaitGroup
	err     error // the first that concerned no single file; set before done
}

// batch is files that are made in one Tx.
type batch struct {
	files  []NewFile
	inos   []fs.Ino
	at     []uint32 // of each file's bytes in data
	data   []byte
	xattrs int           // bytes
	stored chan struct{} // closed when data is
	stripe fs.Stripe
	busy   bool
	err    error
}

// NewBulk returns a Bulk that works in the name of cred, whose permissions are checked.
func (c *Client) NewBulk(ctx context.Context, cred *fs.Cred, failed func(*NewFile, error)) *Bulk {
	b := &Bulk{c: c, cred: cred, ctx: ctx, failed: failed, batches: make(chan *batch, bulkBatches-1)}
	b.done.Go(b.propose)
	return b
}

// Add makes a file, soon, and returns its number. Data may be used again at the return. An error concerns all that follows.
func (b *Bulk) Add(f NewFile) (fs.Ino, error) {
	ino, _, err := b.c.meta.Alloc(b.ctx)
	if err != nil {
		return 0, err
	}
	if b.cur != nil && (len(b.cur.files) == bulkFiles || len(b.cur.data)+len(f.Data) > fs.MaxStripe || b.cur.xattrs > bulkXattrs) {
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

// Flush returns when all that was added before can be found.
func (b *Bulk) Flush() {
	b.send()
	marker := &batch{stored: make(chan struct{})}
	b.batches <- marker
	<-marker.stored
}

// Close returns when all files are durable, or with what went wrong with more than one of them.
func (b *Bulk) Close() error {
	b.send()
	close(b.batches)
	b.done.Wait()
	if b.err != nil {
		return b.err
	}
	return b.c.meta.Sync(b.ctx)
}

// send has the present batch stored, while the next one is filled.
func (b *Bulk) send() {
	x := b.cur
	if b.cur = nil; x == nil {
		return
	}
	b.batches <- x // which bounds them
	if len(x.data) == 0 {
		close(x.stored)
		return
	}
	go func() {
		defer close(x.stored)
		_, id, err := b.c.meta.Alloc(b.ctx)
		if err == nil {
			x.stripe, x.busy, err = b.c.stripes.Write(b.ctx, id, fs.Owner{Ino: x.inos[0]}, x.data)
		}
		x.err = err
	}()
}

// propose makes the files of each batch when their bytes are stored.
func (b *Bulk) propose() {
	for x := range b.batches {
		if len(x.files) == 0 { // Flush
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

// make makes the files of a batch. Those that cannot be made are told; an error is that nobody knows what was.
func (b *Bulk) make(x *batch) error {
	all := make([]int, len(x.files))
	for i := range all {
		all[i] = i
	}
	err := b.tx(x, all, len(x.data) > 0)
	if err == nil || fs.Undecided(err) { // the files may be there yet, and their bytes with them
		return err
	}
	// One of them cannot be made: each gets a Tx of its own.
	used := false
	for i := range x.files {
		first := len(x.files[i].Data) > 0 && !used
		switch err := b.tx(x, []int{i}, first); {
		case fs.Undecided(err):
			return err
		case err != nil:
			b.failed(&x.files[i], err)
		case first:
			used = true
		}
	}
	if len(x.data) > 0 && !used {
		_ = b.c.stripes.Delete(b.ctx, x.stripe) // the sweep finds what stays
	}
	return nil
}

// tx makes some files of a batch. The first with bytes brings the stripe along.
func (b *Bulk) tx(x *batch, files []int, bring bool) error {
	tx := &fs.Tx{Time: b.c.o.Clock(), Cred: *b.cred, Check: true}
	for _, i := range files {
		f, ino := &x.files[i], x.inos[i]
		tx.Ops = append(tx.Ops, &fs.Create{Parent: f.Parent, Name: f.Name, Ino: ino, Mode: f.Mode, Target: f.Target})
		if f.Mode&fs.ModeType == fs.ModeRegular {
			op := &fs.Commit{Ino: ino, Mtime: f.Mtime, Close: true}
			if len(f.Data) > 0 {
				st := &x.stripe
				op.Extents = []fs.Extent{{Len: int64(len(f.Data)), PG: st.PG, Stripe: st.ID, StripeLen: st.Len, StripeOff: x.at[i]}}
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
		for _, x := range f.Xattrs { // after the owner, who takes a program's capabilities away
			x.Ino = ino
			tx.Ops = append(tx.Ops, &x)
		}
		// A new owner takes setuid away, and a directory has setgid from its parent.
		if chown && (f.Mode&(fs.ModeSetUID|fs.ModeSetGID) != 0 || f.SetGID && f.Mode&fs.ModeType == fs.ModeDir) || len(f.Xattrs) > 0 {
			tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: ino, Set: fs.SetMode, Mode: f.Mode})
		}
	}
	_, err := b.c.meta.Propose(b.ctx, tx, fs.Accepted)
	return err
}

package client

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Dir is an open directory. An entry that is there from beginning to end is returned once, whatever is made or
// removed meanwhile.
//
// Positions are those of the directory, not of the handle: they hold for every other one too, and after a restart. An NFS
// server needs that, which opens the directory anew for each piece of it. So entries come in the order of their
// inode numbers, which no change of others moves.
type Dir struct {
	c   *Client
	ino fs.Ino

	mu struct {
		sync.Mutex
		shared  *sharedListing // nil: nothing was read yet
		last    Position       // of the last entry at the beginning: a newer listing must not prolong the walk
		version fs.Version     // of the directory when it was opened, later that of the listing in use
		entries int            // in that listing
		checked bool           // in the present Read, so this is known:
		current bool           // nothing has changed in it until then
	}
}

// Position is a place in a directory's order. The first is 0; no entry is there.
type Position int64

// Place is an entry of an open directory.
type Place struct {
	At   Position
	Name string
	Ino  fs.Ino
	Type uint32 // the S_IFMT bits
}

// nameBits tell the names of one inode in one directory apart: the low bits of a position.
const nameBits = 14

// inoBits are those of an inode number that differ within a directory, which is in one partition.
const inoBits = 48

// position is where an entry stands.
func position(ino fs.Ino, name string) Position {
	h := uint32(2166136261) // FNV-1a
	for i := range len(name) {
		h = (h ^ uint32(name[i])) * 16777619
	}
	return Position(ino&(1<<inoBits-1))<<nameBits | Position(h>>(32-nameBits))
}

// dirPage is how many names are fetched at once at first, and largeDirPage how many later, and if they are kept.
const (
	dirPage      = 4096
	largeDirPage = fs.MostKept / 4
)

// OpenDir opens a directory. KindNotFound, KindNotDir.
func (c *Client) OpenDir(ctx context.Context, ino fs.Ino) (*Dir, error) {
	attr, err := c.meta.GetAttr(ctx, ino)
	if err != nil {
		return nil, err
	}
	if !attr.IsDir() {
		return nil, fs.E("opendir", fs.KindNotDir, "", nil)
	}
	d := &Dir{c: c, ino: ino}
	d.mu.version = attr.Version
	return d, nil
}

// Ino is the directory that is open.
func (d *Dir) Ino() fs.Ino { return d.ino }

// Read calls yield with the entries behind a position, until it returns false or there are no more. Position 0
// reads the directory anew. "." and ".." are not among the entries; some of them may be gone since they were read.
func (d *Dir) Read(ctx context.Context, after Position, yield func(*Place) bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if after == 0 || d.mu.shared == nil {
		if err := d.beginLocked(ctx, after != 0); err != nil {
			return err
		}
	}
	l := d.mu.shared.newest.Load()
	d.mu.checked, d.mu.version, d.mu.entries = false, l.version, len(l.entries)
	i, _ := slices.BinarySearchFunc(l.entries, after+1, func(p Place, at Position) int { return cmp.Compare(p.At, at) })
	for ; i < len(l.entries) && l.entries[i].At <= d.mu.last && yield(&l.entries[i]); i++ {
	}
	return nil
}

// Len is how many entries there were when the directory was read. It is for yield, as Look is.
func (d *Dir) Len() int { return d.mu.entries }

// Look returns the attributes of the entry that Read is telling of, as they are now: it is for yield. KindNotFound
// if the entry is gone, or its name is another inode's.
func (d *Dir) Look(ctx context.Context, p *Place) (fs.Attr, error) {
	if !d.mu.checked { // not before it is of use: while others change the directory, the answer waits for their commits
		dir, err := d.c.meta.GetAttr(ctx, d.ino)
		if err != nil {
			return dir, err
		}
		d.mu.checked, d.mu.current = true, dir.Version == d.mu.version
	}
	if d.mu.current {
		return d.c.GetAttr(ctx, p.Ino)
	}
	a, err := d.c.Lookup(ctx, d.ino, p.Name)
	if err == nil && a.Ino != p.Ino {
		err = fs.E("lookup", fs.KindNotFound, p.Name, nil)
	}
	return a, err
}

// beginLocked gives the handle a listing: the shared one if that is current, else a new one. A
// handle that continues another's walk accepts one that is up to listingTTL old.
func (d *Dir) beginLocked(ctx context.Context, continues bool) error {
	began, s := time.Now(), d.c.listings.get(d.ino)
	if s == nil || !continues || began.Sub(s.newest.Load().began) > listingTTL {
		if s != nil || d.mu.shared != nil { // else the version from the open will do
			dir, err := d.c.meta.GetAttr(ctx, d.ino)
			if err != nil {
				return err
			}
			d.mu.version = dir.Version
		}
		// Beside other mounts the load also prefetches the attributes of entries that have changed.
		if s == nil || s.newest.Load().version != d.mu.version || d.c.Keeps() {
			entries, err := d.load(ctx)
			if err != nil {
				return err
			}
			s = d.c.listings.share(d.ino, &listing{entries, d.mu.version, began})
		}
	}
	if continues {
		d.c.listings.pin(s)
	}
	d.mu.shared, d.mu.last = s, 0
	if entries := s.newest.Load().entries; len(entries) > 0 {
		d.mu.last = entries[len(entries)-1].At
	}
	return nil
}

// load reads all entries.
func (d *Dir) load(ctx context.Context) (entries []Place, err error) {
	limit := dirPage
	if d.c.Keeps() {
		limit = largeDirPage
	}
	for after, pages := "", 0; ; pages++ {
		if pages == 1 {
			if err := d.c.listings.acquire(ctx); err != nil {
				return nil, err
			}
			defer d.c.listings.release()
		}
		page, err := d.c.meta.Names(ctx, d.ino, after, limit)
		if err != nil {
			return nil, err
		}
		entries = slices.Grow(entries, len(page))
		for i := range page {
			e := &page[i]
			entries = append(entries, Place{At: position(e.Attr.Ino, e.Name), Name: e.Name, Ino: e.Attr.Ino, Type: e.Attr.Mode})
			after = e.Name
		}
		if len(page) < limit {
			break
		}
		limit = largeDirPage // or a program that fills the directory might stay ahead for ever
	}
	slices.SortFunc(entries, func(a, b Place) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Name, b.Name)) })
	for i := 1; i < len(entries); i++ { // of a great many names of one inode some hash alike
		entries[i].At = max(entries[i].At, entries[i-1].At+1)
	}
	return entries, nil
}

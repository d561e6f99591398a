package client

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Dir is an open directory. An entry that exists throughout a listing is returned exactly once,
// regardless of concurrent changes.
//
// Positions belong to the directory, not to the handle: they are valid in any other handle, and
// after a restart. An NFS server needs that, because it reopens the directory for each page.
// Entries are therefore ordered by inode number, which other changes do not affect.
type Dir struct {
	c   *Client
	ino fs.Ino

	mu struct {
		sync.Mutex
		shared *sharedListing // nil before the first Read
		// the last entry when the walk began; a newer listing must not extend the walk
		last Position
		// the directory's version at the open, later that of the listing in use
		version fs.Version
		entries int  // in that listing
		checked bool // current has been set during this Read
		current bool // the directory still had that version
	}
}

// Position is an offset in a directory. Position 0 comes before the first entry.
type Position int64

// Place is an entry of an open directory.
type Place struct {
	At   Position
	Name string
	Ino  fs.Ino
	Type uint32 // the S_IFMT bits
}

// nameBits is the number of low bits of a Position that distinguish hard links to the same inode.
const nameBits = 14

// inoBits is the number of bits in which the inode numbers of one directory can differ. A directory
// lies within one partition.
const inoBits = 48

// position returns the Position of an entry.
func position(ino fs.Ino, name string) Position {
	h := uint32(2166136261) // FNV-1a
	for i := range len(name) {
		h = (h ^ uint32(name[i])) * 16777619
	}
	return Position(ino&(1<<inoBits-1))<<nameBits | Position(h>>(32-nameBits))
}

// dirPage is the size of the first page of a listing, in entries. Later pages have largeDirPage
// entries, as do all pages while the metadata cache is active.
const (
	dirPage      = 4096
	largeDirPage = fs.MaxLeased / 4
)

// OpenDir opens a directory. Errors: KindNotFound, KindNotDir.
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

// Ino returns the directory's inode number.
func (d *Dir) Ino() fs.Ino { return d.ino }

// Read calls yield for each entry after a position, until yield returns false. Position 0 rereads
// the directory. The entries exclude "." and "..", and may include some that have since been
// removed.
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

// Len returns the number of entries in the listing. Call it only from Read's yield function.
func (d *Dir) Len() int { return d.mu.entries }

// Stat returns the current attributes of an entry. Call it only from Read's yield function. It
// returns KindNotFound if the name is gone or now refers to another inode.
func (d *Dir) Stat(ctx context.Context, p *Place) (fs.Attr, error) {
	// check lazily: while others change the directory, this request waits for their commits
	if !d.mu.checked {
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
		if s != nil || d.mu.shared != nil { // otherwise the version from the open is recent enough
			dir, err := d.c.meta.GetAttr(ctx, d.ino)
			if err != nil {
				return err
			}
			d.mu.version = dir.Version
		}
		// With the metadata cache active, loading also prefetches the attributes of changed
		// entries.
		if s == nil || s.newest.Load().version != d.mu.version || d.c.Caching() {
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
	if d.c.Caching() {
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
			entries = append(entries, Place{At: position(e.Attr.Ino, e.Name), Name: e.Name, Ino: e.Attr.Ino,
				Type: e.Attr.Mode})
			after = e.Name
		}
		if len(page) < limit {
			break
		}
		// otherwise a program that fills the directory could stay ahead forever
		limit = largeDirPage
	}
	slices.SortFunc(entries, func(a, b Place) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Name, b.Name)) })
	for i := 1; i < len(entries); i++ { // resolve hash collisions among the links to one inode
		entries[i].At = max(entries[i].At, entries[i-1].At+1)
	}
	return entries, nil
}

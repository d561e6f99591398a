package kcache

import (
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// records maps inode numbers to their state. After a search the kernel may know millions of files
// that were only looked up, so these are packed, into a third of the memory. The zero value is
// empty.
type records struct {
	packed map[fs.Ino]*packedInode // by pointer, since a map may be half empty
	others map[fs.Ino]inode
}

// A packedInode has the fields that a lookup sets.
type packedInode struct {
	lookups, owner         uint32
	checked, stamp, rights uint64
	lease                  time.Duration
	data                   fs.Version
	size                   int64

	namedFile, confirmed, oldPages bool
}

func pack(v *inode) packedInode {
	c := &v.cached
	return packedInode{
		lookups: v.lookups, owner: c.owner, checked: c.checked, stamp: c.stamp, rights: v.size.settledRights,
		lease: c.lease, data: c.data, size: v.size.settled,
		namedFile: v.namedFile, confirmed: c.confirmed, oldPages: c.oldPages,
	}
}

func (p *packedInode) unpack() inode {
	return inode{
		lookups: p.lookups, namedFile: p.namedFile,
		cached: cachedAttr{
			confirmed: p.confirmed, owner: p.owner, checked: p.checked, lease: p.lease, stamp: p.stamp,
			data: p.data, opened: p.data, oldPages: p.oldPages,
		},
		size: cachedSize{atLeast: p.size, settled: p.size, settledRights: p.rights},
	}
}

func (r *records) find(ino fs.Ino) (inode, bool) {
	if p := r.packed[ino]; p != nil {
		return p.unpack(), true
	}
	v, found := r.others[ino]
	return v, found
}

// get returns the zero inode if there is no record.
func (r *records) get(ino fs.Ino) inode {
	v, _ := r.find(ino)
	return v
}

func (r *records) set(ino fs.Ino, v inode) {
	if r.packed == nil {
		r.packed = map[fs.Ino]*packedInode{}
		r.others = map[fs.Ino]inode{}
	}

	p := pack(&v)
	if p.unpack() != v {
		delete(r.packed, ino)
		r.others[ino] = v
		return
	}

	if r.packed[ino] == nil {
		delete(r.others, ino)
		r.packed[ino] = new(packedInode)
	}
	*r.packed[ino] = p
}

func (r *records) remove(ino fs.Ino) {
	delete(r.packed, ino)
	delete(r.others, ino)
}

func (r *records) list() []fs.Ino {
	return slices.AppendSeq(slices.Collect(maps.Keys(r.packed)), maps.Keys(r.others))
}

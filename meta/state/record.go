package state

import (
	"github.com/wakefs/wakefs/fs"
)

// inode is the stored record of an inode. Its entries, extents and xattrs are separate records.
type inode struct {
	fs.Attr
	Name    string // its name in Parent; with several hard links, the newest remaining one
	Target  string // of a symbolic link
	Extents uint64 // number of extents
	ExtEnd  int64  // no extent ends after this offset
	Entries uint64 // of a directory
	Xattrs  uint64 // number of xattrs, including ACLs
	// Closed and Arrived are the DataVersions of the last close and arrive events.
	Closed, Arrived fs.Version

	made     bool // created by this Tx
	dirty    bool // must be written
	changed  bool // changed by this Tx in a way that clients can see
	data     bool // its data changed too
	gone     bool // deleted by this Tx
	orphaned bool // created or left without links by this Tx
}

func (n *inode) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		b = n.Attr.Append(b)
		b = fs.AppendBytes(b, n.Name)
		b = fs.AppendBytes(b, n.Target)
		b = fs.AppendUint(b, n.Extents)
		b = fs.AppendInt(b, n.ExtEnd)
		b = fs.AppendUint(b, n.Entries)
		b = fs.AppendUint(b, n.Xattrs)
		b = fs.AppendUint(b, n.Closed)
		return fs.AppendUint(b, n.Arrived)
	})
}

func (n *inode) decode(d *fs.Decoder) {
	r := d.Record()
	*n = inode{}
	n.Attr.Decode(&r)
	n.Name, n.Target = r.String(), r.String()
	n.Extents, n.ExtEnd, n.Entries, n.Xattrs = r.Uint(), r.Int(), r.Uint(), r.Uint()
	n.Closed, n.Arrived = fs.Version(r.Uint()), fs.Version(r.Uint())
	join(d, &r)
}

// entry is the stored value of a directory entry.
type entry struct {
	Ino  fs.Ino
	Type uint32 // the inode's S_IFMT bits
}

func (e *entry) append(b []byte) []byte {
	return fs.AppendUint(fs.AppendUint(b, e.Ino), e.Type)
}

func (e *entry) decode(d *fs.Decoder) { e.Ino, e.Type = fs.Ino(d.Uint()), d.Uint32() }

// Counters holds a view's ID allocators and totals. Every Tx keeps them up to date.
type Counters struct {
	NextIno        fs.Ino
	NextStripe     fs.StripeID
	NextSession    fs.SessionID
	NextServer     fs.ServerID
	NextPG         fs.PGID
	NextInvocation fs.InvocationID

	Inodes   uint64 // including orphans
	Used     uint64 // bytes covered by extents
	Stripes  uint64 // including dead ones
	Orphans  uint64
	Dead     uint64 // stripes with Live 0
	Degraded uint64 // live stripes with missing shards
	MapIndex uint64 // increases with every change to servers or placement groups
	// Epoch identifies the set of triggers. It is a hash of the changes that produced the set.
	Epoch uint64
}

func (c *Counters) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		for _, v := range [...]uint64{
			uint64(c.NextIno), uint64(c.NextStripe), uint64(c.NextSession), uint64(c.NextServer), uint64(c.NextPG),
			uint64(c.NextInvocation), c.Inodes, c.Used, c.Stripes, c.Orphans, c.Dead, c.Degraded, c.MapIndex, c.Epoch,
		} {
			b = fs.AppendUint(b, v)
		}
		return b
	})
}

func (c *Counters) decode(d *fs.Decoder) {
	r := d.Record()
	*c = Counters{
		NextIno: fs.Ino(r.Uint()), NextStripe: fs.StripeID(r.Uint()), NextSession: fs.SessionID(r.Uint()),
		NextServer: fs.ServerID(r.Uint32()), NextPG: fs.PGID(r.Uint32()), NextInvocation: fs.InvocationID(r.Uint()),
		Inodes: r.Uint(), Used: r.Uint(), Stripes: r.Uint(), Orphans: r.Uint(), Dead: r.Uint(), Degraded: r.Uint(),
		MapIndex: r.Uint(), Epoch: r.Uint(),
	}
	join(d, &r)
}

// session is the stored record of a session.
type session struct {
	Name   string
	Opened int64 // nanoseconds
	// Suspended is when the session was suspended, in nanoseconds, or 0. Release 10a41b0 ignores
	// it, and closes the session when that expires again.
	Suspended int64
}

func (s *session) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendInt(fs.AppendBytes(b, s.Name), s.Opened)
		if s.Suspended != 0 {
			b = fs.AppendInt(b, s.Suspended)
		}
		return b
	})
}

func (s *session) decode(d *fs.Decoder) {
	r := d.Record()
	s.Name, s.Opened, s.Suspended = r.String(), r.Int(), r.Int()
	join(d, &r)
}

// done is a slot in a session's deduplication window.
type done struct {
	Seq    fs.Seq
	Result fs.Result
}

func (x *done) append(b []byte) []byte {
	return x.Result.Append(fs.AppendUint(b, x.Seq))
}

func (x *done) decode(d *fs.Decoder) {
	x.Seq = fs.Seq(d.Uint())
	x.Result.Decode(d)
}

func join(d, r *fs.Decoder) {
	if r.Err != nil && d.Err == nil {
		d.Err = r.Err
	}
}

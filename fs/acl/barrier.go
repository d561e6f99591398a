package acl

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A Barrier is an ACL that a user must pass on her way to some content: that of a file, or of a
// directory above it, now or in the past.
type Barrier struct {
	UID, GID uint32
	List     List // the access ACL, or that of the mode; never nil
	Default  List // of a directory; may be nil, and does not count with Above
	Above    bool // it is a directory on the way, which a user must only search
	Removed  bool // its inode has no name any more, and so misses changes of shares
}

// NewBarrier returns the barrier of an inode with the access ACL l, which may be nil.
func NewBarrier(a *fs.Attr, l List) Barrier {
	if l == nil {
		l = FromMode(a.Mode)
	}
	return Barrier{UID: a.UID, GID: a.GID, List: l}
}

// Private returns a barrier that only one user passes. It stands for one that is not known.
func Private(uid uint32) Barrier { return Barrier{UID: uid, List: FromMode(0o700)} }

// ReadBarrier returns the barrier of an inode, without its default ACL.
func ReadBarrier(ctx context.Context, from Source, a *fs.Attr) (Barrier, error) {
	l, err := Read(ctx, from, a, Access)
	return NewBarrier(a, l), err
}

// OnTheWay returns the barrier of a directory for what is below it.
func (b Barrier) OnTheWay() Barrier {
	return Barrier{UID: b.UID, GID: b.GID, List: b.List, Above: true}
}

// Equal reports whether two barriers have the same effect.
func (b Barrier) Equal(other Barrier) bool {
	sameLists := slices.Equal(b.List, other.List) && slices.Equal(b.Default, other.Default)
	return sameLists && b.UID == other.UID && b.GID == other.GID && b.Above == other.Above
}

// Permits is List.Permits.
func (b Barrier) Permits(cred *fs.Cred, want uint32) bool {
	return b.List.Permits(b.attr(), cred, want)
}

func (b Barrier) attr() *fs.Attr { return &fs.Attr{UID: b.UID, GID: b.GID, Mode: b.List.Mode()} }

// BarriersXattr is a name for fs.Namespace.GetXattr that no inode stores and no program can name.
// For an inode in the past, its value is the barriers that have come to count since, beginning with
// its own last one.
const BarriersXattr = "wakefs.barriers\x00"

// AppendBarriers encodes barriers.
func AppendBarriers(b []byte, all []Barrier) []byte {
	for _, x := range all {
		b = fs.AppendUint(fs.AppendUint(b, x.UID), x.GID)
		b = fs.AppendBool(fs.AppendBool(b, x.Above), x.Removed)
		b = fs.AppendBytes(fs.AppendBytes(b, x.List.Bytes()), x.Default.Bytes())
	}
	return b
}

// ParseBarriers is the inverse of AppendBarriers. The error is KindInvalid.
func ParseBarriers(b []byte) (all []Barrier, err error) {
	for d := (fs.Decoder{B: b}); len(d.B) > 0; {
		x := Barrier{UID: d.Uint32(), GID: d.Uint32(), Above: d.Bool(), Removed: d.Bool()}
		x.List, err = Parse(d.Bytes())
		if err == nil {
			x.Default, err = Parse(d.Bytes())
		}
		if err != nil || x.List == nil {
			return nil, invalid("not a list of barriers")
		}
		all = append(all, x)
	}
	return all, nil
}

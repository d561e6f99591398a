package fs

// A Domain is the highest directory on a way that belongs to a user, or that a team may change. It
// is zero if there is none. The trash keeps what a colleague takes out of a domain.
type Domain struct {
	Dir   Ino
	Owner uint32 // 0 for a team's
}

// IsLeft reports whether a user who is not an administrator takes out of the domain what he moves
// to another.
func (d Domain) IsLeft(mover uint32, to Domain) bool {
	staysWithOwner := d.Dir == to.Dir || d.Owner != 0 && d.Owner == to.Owner
	return d.Dir != 0 && d.Owner != mover && !staysWithOwner
}

// Append encodes the domain.
func (d Domain) Append(b []byte) []byte { return AppendUint(AppendUint(b, d.Dir), d.Owner) }

// Decode reads what Append wrote.
func (d *Domain) Decode(r *Decoder) { *d = Domain{Ino(r.Uint()), r.Uint32()} }

// DomainXattr is a name like DeletionXattr, for a directory of the present. Its value is the Domain
// that has the directory. A leader of release 0.10.0 returns KindNoAttr.
const DomainXattr = "wakefs.domain\x00"

// GivenToXattr is a name like DeletionXattr, for an inode of the present. Its value is the user, as
// from AppendUint, into whose shared folder the inode's owner has himself put it. The error is
// KindNoAttr if there is no such user, and from a leader of release 0.10.0.
const GivenToXattr = "wakefs.givento\x00"

package fs

import "strconv"

// An anchor names one file or directory for as long as users take it for the same: through renames,
// and from a file to the one that replaces it, if that has the same owner, or its owner could have
// overwritten the first. The anchor ends with the last name, and an undo does not bring it back. A
// link of the console holds an anchor.
//
// An anchor is two notes, which its maker stores in one Tx. The metadata moves and deletes them,
// because nothing else sees the replacements by mounts, S3 and functions. A leader of release
// 0.10.0 leaves the notes as they are, so that they lead to a deleted inode.

// AnchorOfNote names the note with the encoded Anchor of an inode.
func AnchorOfNote(ino Ino) string { return "anchor of/" + strconv.FormatUint(uint64(ino), 10) }

// AnchoredNote names the note with the inode of an anchor, as from AppendUint.
func AnchoredNote(id AnchorID) string { return "anchored/" + string(id) }

// An AnchorID is random, so that it is never used again.
type AnchorID string

// An Anchor is what an inode has.
type Anchor struct {
	ID   AnchorID
	Data []byte // the metadata does not read it
}

// Append encodes the anchor as a framed record.
func (a *Anchor) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte { return AppendBytes(AppendBytes(b, string(a.ID)), a.Data) })
}

// Decode reads what Append wrote.
func (a *Anchor) Decode(d *Decoder) {
	r := d.Record()
	*a = Anchor{ID: AnchorID(r.String()), Data: r.Bytes()}
	d.join(&r)
}

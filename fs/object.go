package fs

import "context"

// This file has what the metadata offers for treating files as objects, which are addressed by
// whole paths and written at once.

// UploadDir is the directory for the parts of unfinished uploads. Changes in it cause no events.
const UploadDir = "/.wakefs-uploads"

// Limits of objects, in bytes.
const (
	MaxDigest = 64   // of Attr.Digest
	MaxKey    = 1024 // ObjectReader.Keys enters no directory whose key is longer
)

// Publish gives an unnamed regular file its name and its Attr.Digest, and declares it complete. It
// replaces a regular file of that name as Rename does.
//
// Errors: those of Link; KindIsDir or KindExists if something else has the name; KindInvalid if the
// file has a name already. Events: remove for a replaced name; create, arrive and close.
type Publish struct {
	Ino    Ino
	Parent Ino
	Name   string
	Digest string
}

// Imply sets or clears a directory's Attr.Implied. It needs permission to remove the directory, or
// to create it.
type Imply struct {
	Dir     Ino
	Implied bool
}

// Prune removes a directory if it is implied, empty, without a quota, and may be removed. Otherwise
// it does nothing, and OpResult.Attr is zero. Errors: KindNotFound, KindNotDir. Event: remove.
type Prune struct{ Dir Ino }

// ObjectReader is the part of a Meta that reads objects. Its reads are atomic, and check
// permissions. They leave out the digest of a file that may not be read, which would confirm a
// guess of its content.
type ObjectReader interface {
	// Walk follows a path from the root as far as it exists and may be searched. It follows no
	// symbolic link.
	Walk(ctx context.Context, q *WalkRequest) (Walk, error)
	// Keys lists the regular files and the directories below a directory by their keys, in byte
	// order. A key is the path from that directory, and ends in a slash for a directory. Implied
	// directories are left out unless they are empty, and those that may not be read are not
	// entered. Errors: KindNotFound, KindNotDir, KindAccess.
	Keys(ctx context.Context, q *KeysRequest) (Keys, error)
}

// WalkRequest is the argument of ObjectReader.Walk.
type WalkRequest struct {
	Cred  Cred
	Names []string
	// The rest asks for more about the last inode, if the whole path exists and Cred may read it.
	Xattrs  []string // prefixes of the names of extended attributes
	Extents bool
}

// Walk is the result of ObjectReader.Walk.
type Walk struct {
	Steps []WalkStep // the root, and then one for each name that was found
	// Room is how many more bytes the quotas on the way allow, or MaxSize. It may be negative.
	Room    int64
	Xattrs  []Xattr // in order; those beyond 1 MiB are left out
	Extents []Extent
	// AllExtents reports whether Extents has all of the file's. It has none if they are many.
	AllExtents bool
}

// WalkStep is an inode on a path.
type WalkStep struct {
	Attr Attr
	// What the caller may do. MaySearch is false except for directories.
	MayRead, MayWrite, MaySearch bool
	Empty                        bool // a directory without entries
}

// Xattr is an extended attribute.
type Xattr struct {
	Name  string
	Value []byte
}

// KeysRequest is the argument of ObjectReader.Keys.
type KeysRequest struct {
	Cred   Cred
	Dir    Ino
	Prefix string // of the names in Dir
	After  string // only greater keys are listed
	// Shallow lists every directory in Dir, with only its number and type, and enters none.
	Shallow bool
	Limit   int // more than 0
}

// Keys is the result of ObjectReader.Keys.
type Keys struct {
	// List has the keys as names. It may be short, or empty, before the end, because one call
	// visits a bounded number of entries.
	List []Dirent
	Next string // the After of the next call; empty at the end
}

// Code implements Op.
func (o *Publish) Code() OpCode { return opPublish }

func (o *Publish) append(b []byte) []byte {
	return AppendBytes(AppendBytes(AppendUint(AppendUint(b, o.Ino), o.Parent), o.Name), o.Digest)
}

func (o *Publish) decode(d *Decoder) {
	*o = Publish{Ino: Ino(d.Uint()), Parent: Ino(d.Uint()), Name: d.String(), Digest: d.String()}
}

// Code implements Op.
func (o *Imply) Code() OpCode { return opImply }

func (o *Imply) append(b []byte) []byte { return AppendBool(AppendUint(b, o.Dir), o.Implied) }
func (o *Imply) decode(d *Decoder)      { *o = Imply{Dir: Ino(d.Uint()), Implied: d.Bool()} }

// Code implements Op.
func (o *Prune) Code() OpCode { return opPrune }

func (o *Prune) append(b []byte) []byte { return AppendUint(b, o.Dir) }
func (o *Prune) decode(d *Decoder)      { o.Dir = Ino(d.Uint()) }

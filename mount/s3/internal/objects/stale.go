package objects

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Clients store checksums, times and encodings as metadata, and believe them. When a program writes
// into an object, the attributes stay, but describe the former content. S3 therefore records which
// attributes it has set, and for which content, and hides them once that has changed. Those that a
// program sets itself are in no record, and are sent.
//
// A copy, as by cp -a, takes the record along. It may go over a file that has the attributes of
// another upload, and removes none of them. So a record is named after the names of its attributes:
// a copy replaces it only if it replaces all of those too. A name for each upload would instead add
// a record with each copy, until the file had room for no more.

// originXattr is the prefix of the records' names. Release 0.4.0 gave all records this very name.
const originXattr = "user.s3.origin"

// An origin is the record of one upload. It is stored as varints, in the order of its fields.
type origin struct {
	size    int64 // not stored by release 0.4.0
	ino     fs.Ino
	version fs.Version // of the data; 0 beside a digest, which is removed by any write
	mtime   int64
	hashes  []uint32 // of the attributes
}

const encodingXattr = HeaderXattrs + "content-encoding"

func describesContent(name string) bool {
	return strings.HasPrefix(name, MetaXattrs) || name == encodingXattr
}

func hashXattr(name, value string) uint32 { return crc32.ChecksumIEEE([]byte(name + "\x00" + value)) }

// withOrigin returns x and the record that it describes the content which o names.
func (x Xattrs) withOrigin(o origin) Xattrs {
	var names, hashes []byte
	for _, name := range slices.Sorted(maps.Keys(x)) {
		if describesContent(name) {
			names = fs.AppendBytes(names, name)
			hashes = fs.AppendUint(hashes, hashXattr(name, x[name]))
		}
	}
	if names == nil {
		return x
	}
	record := fs.AppendInt(nil, o.size)
	record = fs.AppendUint(record, o.ino)
	record = fs.AppendUint(record, o.version)
	record = fs.AppendInt(record, o.mtime)
	x = maps.Clone(x)
	x[fmt.Sprintf("%s.%08x", originXattr, crc32.ChecksumIEEE(names))] = string(record) + string(hashes)
	return x
}

// decodeOrigin decodes a record of the file a.
func decodeOrigin(name, value string, a *fs.Attr) origin {
	d := fs.Decoder{B: []byte(value)}
	o := origin{size: a.Size}
	if name != originXattr {
		o.size = d.Int()
	}
	o.ino = fs.Ino(d.Uint())
	o.version = fs.Version(d.Uint())
	o.mtime = d.Int()
	for len(d.B) > 0 && d.Err == nil {
		o.hashes = append(o.hashes, d.Uint32())
	}
	return o
}

// resembles reports whether a file has the upload's size and mtime, as a copy of it does.
func (o *origin) resembles(a *fs.Attr) bool {
	wholeSeconds := o.mtime - o.mtime%int64(time.Second) // which is all that some archives keep
	return a.Size == o.size && (a.Mtime == o.mtime || a.Mtime == wholeSeconds)
}

// describes reports whether a file has the upload's content.
func (o *origin) describes(a *fs.Attr) bool {
	hasOwnUpload := a.Digest != ""
	if o.ino == a.Ino {
		return hasOwnUpload || o.version == a.DataVersion
	}
	return !hasOwnUpload && o.resembles(a)
}

// wasRewritten reports whether the upload's own file has been written, and resembles it again. A
// copy may have been put back, or an edit may have kept the size and mtime. Neither changes the
// encoding, but an edit outdates a checksum.
func (o *origin) wasRewritten(a *fs.Attr) bool {
	return o.ino == a.Ino && !o.describes(a) && o.resembles(a)
}

// dropStale removes the records from a file's attributes, and the attributes that describe another
// content.
func (x Xattrs) dropStale(a *fs.Attr) {
	var current, rewritten []origin
	recorded := map[uint32]bool{}
	mayLackRecord := false
	for name, value := range x {
		if !strings.HasPrefix(name, originXattr) {
			continue
		}
		delete(x, name)
		o := decodeOrigin(name, value, a)
		for _, hash := range o.hashes {
			recorded[hash] = true
		}
		if o.describes(a) {
			current = append(current, o)
		}
		if name == originXattr { // if a copy has brought it, it may have replaced another record
			mayLackRecord = o.ino != a.Ino || o.wasRewritten(a)
		} else if o.wasRewritten(a) {
			rewritten = append(rewritten, o)
		}
	}
	maps.DeleteFunc(x, func(name, value string) bool {
		hash := hashXattr(name, value)
		uploads := current
		if name == encodingXattr && len(current) == 0 {
			uploads = rewritten
		}
		// If two uploads resemble the file, nothing tells which of them it is.
		isCurrent := len(uploads) == 1 && slices.Contains(uploads[0].hashes, hash)
		return describesContent(name) && !isCurrent && (recorded[hash] || mayLackRecord)
	})
}

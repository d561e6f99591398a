package objects

import (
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
// program sets itself are never hidden. A copy, as by cp -a, takes the record along, and counts as
// the same content while it has the upload's mtime.

// originXattr has the file's inode number, data version and mtime, and then a hash of each
// attribute that S3 has set, all as varints. The version is 0 beside a digest, which is removed by
// any write.
const originXattr = "user.s3.origin"

func describesContent(name string) bool {
	return strings.HasPrefix(name, MetaXattrs) || name == HeaderXattrs+"content-encoding"
}

func hashXattr(name, value string) uint32 { return crc32.ChecksumIEEE([]byte(name + "\x00" + value)) }

// withOrigin returns x and the record that it describes that version of a file.
func (x Xattrs) withOrigin(ino fs.Ino, version fs.Version, mtime int64) Xattrs {
	var hashes []byte
	for _, name := range slices.Sorted(maps.Keys(x)) {
		if describesContent(name) {
			hashes = fs.AppendUint(hashes, hashXattr(name, x[name]))
		}
	}
	if hashes == nil {
		return x
	}
	x = maps.Clone(x)
	file := fs.AppendInt(fs.AppendUint(fs.AppendUint(nil, ino), version), mtime)
	x[originXattr] = string(file) + string(hashes)
	return x
}

// dropStale removes the record from a file's attributes, and those that describe a former content.
func (x Xattrs) dropStale(a *fs.Attr) {
	d := fs.Decoder{B: []byte(x[originXattr])}
	delete(x, originXattr)
	ino, version, mtime := fs.Ino(d.Uint()), fs.Version(d.Uint()), d.Int()
	unchanged := version == a.DataVersion
	if ino != a.Ino {
		wholeSeconds := mtime - mtime%int64(time.Second) // which is all that tar keeps
		unchanged = a.Mtime == mtime || a.Mtime == wholeSeconds
	}
	if unchanged || a.Digest != "" {
		return
	}
	stale := map[uint32]bool{}
	for len(d.B) > 0 && d.Err == nil {
		stale[d.Uint32()] = true
	}
	maps.DeleteFunc(x, func(name, value string) bool {
		return describesContent(name) && stale[hashXattr(name, value)]
	})
}

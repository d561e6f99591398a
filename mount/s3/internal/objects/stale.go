package objects

import (
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// Clients store checksums, times and encodings as metadata, and believe them. When a program writes
// into an object, the attributes stay, but describe the former content. S3 therefore records which
// attributes it has set, and for which content, and hides them once that has changed. Those that a
// program sets itself are never hidden.

// originXattr has the file's inode number and data version, and then a hash of each attribute that
// S3 has set, all as varints. The version is 0 beside a digest, which is removed by any write.
const originXattr = "user.s3.origin"

func describesContent(name string) bool {
	return strings.HasPrefix(name, MetaXattrs) || name == HeaderXattrs+"content-encoding"
}

func hashXattr(name, value string) uint32 { return crc32.ChecksumIEEE([]byte(name + "\x00" + value)) }

// withOrigin returns x and the record that it describes that version of a file.
func (x Xattrs) withOrigin(ino fs.Ino, version fs.Version) Xattrs {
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
	x[originXattr] = string(fs.AppendUint(fs.AppendUint(nil, ino), version)) + string(hashes)
	return x
}

// dropStale removes the record from a file's attributes, and those that describe a former content.
func (x Xattrs) dropStale(a *fs.Attr) {
	d := fs.Decoder{B: []byte(x[originXattr])}
	delete(x, originXattr)
	ino, version := fs.Ino(d.Uint()), fs.Version(d.Uint())
	if ino != a.Ino || a.Digest != "" || version == a.DataVersion {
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

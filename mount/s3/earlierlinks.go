package s3

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// Release 0.10.0 and earlier signed their links for a path alone, in the console too.

// servesSharedFile reports whether the request's link, if it is one from Share, may serve a file.
func (c *call) servesSharedFile(file *fs.Attr) (bool, error) {
	if owner := c.query.Get(ownerParam); owner != "" {
		return owner == fmt.Sprint(file.UID), nil
	}
	signed, err := time.Parse("20060102T150405Z", c.query.Get("X-Amz-Date"))
	if err != nil || c.key == nil || c.key.Name != accesskey.ShareKey {
		return true, nil // it is no such link
	}

	latest := signed.Add(time.Second) // the link has whole seconds
	return HadPathBefore(c.ctx, c.o.Reader, "/"+c.Bucket+"/"+c.Key, file.Ino, latest)
}

// HadPathBefore reports whether a file has certainly had the whole path p since before a time.
// Giving a name changes the ctime of the inode and that of the directory. So a name is older than
// that time if either ctime is, and each name of the path must be.
func HadPathBefore(ctx context.Context, m fs.Meta, p string, file fs.Ino, t time.Time) (bool, error) {
	at := fs.RootIno
	for name := range strings.SplitSeq(strings.TrimPrefix(p, "/"), "/") {
		named, err := m.Lookup(ctx, at, name)
		if err != nil {
			return false, err
		}
		dir, err := m.GetAttr(ctx, at) // after the lookup, so that the ctime covers what that has found
		if err != nil {
			return false, err
		}

		// The times in a snapshot do not tell whether another snapshot had its name before.
		if named.Ino.IsPast() || min(named.Ctime, dir.Ctime) >= t.UnixNano() {
			return false, nil
		}
		at = named.Ino
	}
	return at == file, nil
}

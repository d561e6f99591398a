package publiclink

import (
	"context"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/account"
)

// Release 0.10.0 and earlier signed a link for a path, and stored nothing. Such a token has its
// expiry, but not the time of its signing, so only the earliest possible time is certain.

// longestLifeByPath is the longest life for which those releases signed a link.
const longestLifeByPath = 7 * 24 * time.Hour

// WasSignedFor reports whether a file certainly had the whole path p when a token was signed for p.
// Giving a name changes the ctime of the inode and that of the directory. So a name is older than
// the token if either ctime is, and each name of the path must be.
func WasSignedFor(ctx context.Context, m fs.Meta, t account.Token, p string, file fs.Ino) (bool, error) {
	earliest := time.Unix(t.Expires, 0).Add(-longestLifeByPath).UnixNano()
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
		if named.Ino.IsPast() || min(named.Ctime, dir.Ctime) >= earliest {
			return false, nil
		}
		at = named.Ino
	}
	return at == file, nil
}

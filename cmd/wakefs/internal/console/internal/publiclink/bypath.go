package publiclink

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3"
)

// Release 0.10.0 and earlier signed a link for a path, and stored nothing. Such a token has its
// expiry, but not the time of its signing, so only the earliest possible time is certain.

// longestLifeByPath is the longest life for which those releases signed a link.
const longestLifeByPath = 7 * 24 * time.Hour

// WasSignedFor reports whether a file certainly had the whole path p when a token was signed for p.
func WasSignedFor(ctx context.Context, m fs.Meta, t account.Token, p string, file fs.Ino) (bool, error) {
	return s3.HadPathBefore(ctx, m, p, file, time.Unix(t.Expires, 0).Add(-longestLifeByPath))
}

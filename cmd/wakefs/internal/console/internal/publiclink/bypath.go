package publiclink

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/account"
)

// Release 0.10.0 and earlier signed a link for a path, and stored nothing. Such a token has its
// expiry, but not the time of its signing, so that is worked out from the time of the upgrade and
// from the lives that the form offered.

// upgradeNote has the time at which a console first ran without signing paths, in Unix seconds.
const upgradeNote = "links by path ended"

// offeredLives are in ascending order.
var offeredLives = []time.Duration{time.Hour, 24 * time.Hour, 7 * 24 * time.Hour}

// Upgraded returns the time of the upgrade. The first call on any node records that time.
func Upgraded(ctx context.Context, m fs.Meta) (time.Time, error) {
	for {
		stored, err := m.Note(ctx, upgradeNote)
		if err != nil {
			return time.Time{}, err
		}
		if len(stored) > 0 {
			d := fs.Decoder{B: stored}
			return time.Unix(d.Int(), 0), d.Err
		}

		put := &fs.PutNote{Name: upgradeNote, Value: fs.AppendInt(nil, time.Now().Unix())}
		_, err = m.Propose(ctx, &fs.Tx{Ops: []fs.Op{put}}, fs.Committed)
		if err != nil && fs.KindOf(err) != fs.KindConflict {
			return time.Time{}, err
		}
	}
}

// WasSignedFor reports whether a token for a path may serve the file that has the path now. The
// file must be older than the token, and unchanged since the upgrade: a rename, which may have put
// the file there, changes its ctime.
func WasSignedFor(t account.Token, file *fs.Attr, upgraded time.Time) bool {
	var signed int64 // at the latest, in Unix seconds
	for _, life := range offeredLives {
		signed = t.Expires - int64(life.Seconds())
		if signed <= upgraded.Unix() {
			break
		}
	}

	born, changed := time.Unix(0, file.Btime).Unix(), time.Unix(0, file.Ctime).Unix()
	return born <= signed && changed <= max(signed, upgraded.Unix())
}

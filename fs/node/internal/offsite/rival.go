package offsite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/internal/offsite/repo"
)

// A clone of a site has its ID and its keys, so the owner's object cannot tell them apart. Their
// journals can: a writer commits the number of a point before it stores that. The site that makes
// the next point goes on, and the other stops until an operator lets it take over. Metadata that
// was rolled back stops for the same reason.

var errRival = errors.New("a clone of it writes there too, or its metadata was restored; " +
	"stop any clone, and run `wakefs offsite set --take-over` on the real site")

// checkSoleWriter returns an error unless this site is the owner, and has made the newest point.
func (w *writer) checkSoleWriter(ctx context.Context) error {
	err := w.checkOwner(ctx)
	if err == nil {
		err = w.checkNoRival(ctx)
	}
	if err != nil && fs.KindOf(err) != fs.KindUnavailable {
		w.needPoint() // the copy may be gone, so even an idle file system must fall behind
	}
	if err == nil {
		w.checkAt = time.Now().Add(w.Every)
	}
	return err
}

func (w *writer) checkNoRival(ctx context.Context) error {
	points, err := w.repo.Points(ctx)
	if err != nil {
		return err
	}
	j, _, err := readNote[journal](w.term, journalNote)
	if err != nil {
		return err
	}
	for _, info := range slices.Backward(points) {
		foreign, err := w.isForeign(ctx, info, &j)
		if err != nil {
			return err
		}
		if foreign {
			return fmt.Errorf("this file system did not make the point %s in the bucket: %w", info.Name(), errRival)
		}
	}
	return nil
}

// isForeign reports whether another site has made a point that this site has not superseded, and is
// not about to. A number that is reserved, but is not that of the base, means that a round is owed.
func (w *writer) isForeign(ctx context.Context, info repo.PointInfo, j *journal) (bool, error) {
	if info.Number != j.Reserved || j.Reserved != j.Base.Number {
		return info.Number > j.Reserved, nil
	}
	p, err := w.repo.Point(ctx, info)
	if err != nil {
		return false, unlessDamage(err) // a survey reports that
	}
	return !j.Base.is(p), nil
}

// supersede lets the next point follow the bucket's newest, whichever site has made that.
func (j *journal) supersede(newest uint64) {
	j.Reserved = max(j.Reserved, newest)
	j.LastPack = 0
	if j.Reserved == j.Base.Number {
		j.Reserved++ // another site may have used that number too
	}
}

package offsite

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
)

// A clone of a site has its ID and its keys, so the owner's object cannot tell them apart. Their
// journals can: a writer commits the number of a point before it stores that. The site that makes
// the next point goes on, and the other stops until an operator lets it take over. Metadata that
// was rolled back stops for the same reason. The site that has stopped changes one small object
// with each attempt, so that the other knows of it.

var errRival = errors.New("a clone of it writes there too, or its metadata was restored; " +
	"stop any clone, and run `wakefs offsite set --take-over` on the real site")

var errTakenOver = errors.New("has taken the off-site copy over; " +
	"give this one another prefix with `wakefs offsite set`")

var errCloneRefused = errors.New("a clone of this site has tried to write the copy within the last hour, " +
	"and was refused; run `wakefs offsite off` on whichever of the two is the clone")

// reportCloneFor is how long the status has errCloneRefused after the clone's last attempt.
const reportCloneFor = time.Hour

// checkSoleWriter returns an error unless this site is the owner, and has made the newest point.
func (w *writer) checkSoleWriter(ctx context.Context) error {
	err := w.checkOwner(ctx)
	if err == nil {
		err = w.checkNoRival(ctx)
	}
	if err != nil && fs.KindOf(err) != fs.KindUnavailable {
		w.needPoint() // the copy may be gone, so even an idle file system must fall behind
	}
	gone := fs.KindOf(err) == fs.KindCorrupt || fs.KindOf(err) == fs.KindInvalid // objects, or bucket
	if gone || errors.Is(err, errTakenOver) || errors.Is(err, errRival) {
		w.noteBroken(err)
	}
	if errors.Is(err, errRival) {
		w.refusal = new(rand.Text())
		return errors.Join(err, w.repo.PutRefusal(ctx, *w.refusal))
	}
	if err == nil {
		err = w.lookForClone(ctx)
	}
	if err == nil {
		w.checkAt = time.Now().Add(w.Every)
	}
	return err
}

// lookForClone notes whether a clone has been refused since the last call.
func (w *writer) lookForClone(ctx context.Context) error {
	text, err := w.repo.Refusal(ctx)
	if fs.KindOf(err) == fs.KindPermission {
		return nil // a policy may name only the objects that a copy needs
	}
	if err != nil {
		return err
	}
	if w.refusal != nil && text != "" && text != *w.refusal {
		w.s.status.update(func(a *activity) { a.cloneSeen = time.Now() })
	}
	w.refusal = &text
	return nil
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
	j.Unnamed = nil
	if j.Reserved == j.Base.Number {
		j.Reserved++ // another site may have used that number too
	}
}

package offsite

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/internal/offsite/repo"
)

// prune deletes the points that have expired, and the packs whose grace is over.
func (w *writer) prune(ctx context.Context) error {
	startPhase(w.s.status.setProgress, "deleting old points", 0)
	points, err := w.repo.Points(ctx)
	if err != nil || len(points) == 0 {
		return err
	}
	if err := w.checkNoRival(ctx); err != nil {
		return err
	}
	newest := points[len(points)-1]
	if _, err := w.repo.Point(ctx, newest); err != nil { // all ages are measured from it
		return err
	}
	kept, expired := w.divide(points)
	for _, info := range expired {
		if err := w.checkOwner(ctx); err != nil {
			return err
		}
		if err := w.repo.DeletePoint(ctx, info); err != nil {
			return err
		}
	}
	unneeded, err := w.findUnneeded(ctx, kept)
	if err != nil {
		return err
	}
	var due []unusedPacks
	err = updateNote(ctx, w.term, unusedNote, func(list *[]unusedPacks) { *list, due = ageUnused(*list, unneeded, newest) })
	if err != nil {
		return err
	}
	return w.deletePacks(ctx, due)
}

// findUnneeded returns the packs that neither the points nor the live metadata name.
func (w *writer) findUnneeded(ctx context.Context, points []repo.PointInfo) (repo.PackSet, error) {
	tally := w.packs.newTally()
	for _, info := range points {
		p, err := w.repo.Point(ctx, info)
		if fs.KindOf(err) == fs.KindCorrupt {
			w.s.o.Log.Error("an off-site point is damaged, and cannot be restored", "err", err)
			continue
		}
		if err != nil {
			return nil, err
		}
		for id := range p.Packs.All {
			tally.add(fs.Location{Pack: id, Len: 1})
		}
	}
	err := w.term.EachLiveStripe(ctx, func(s *fs.Stripe) error {
		tally.add(s.Offsite)
		return nil
	})
	return tally.packs(false), err
}

func (w *writer) deletePacks(ctx context.Context, due []unusedPacks) error {
	// A deletion that fails may still take effect, so no round may count on any of these.
	w.packs.list = slices.DeleteFunc(w.packs.list, func(p packInfo) bool { return lists(due, p.id) })
	for _, u := range due {
		for id := range u.Packs.All {
			if err := w.checkOwner(ctx); err != nil {
				return err
			}
			if err := w.repo.DeletePack(ctx, id); err != nil {
				return err
			}
			if err := w.roundIfDue(ctx); err != nil { // deleting terabytes takes hours
				return err
			}
		}
	}
	return nil
}

// roundIfDue makes a point during other work. A failed round waits for its retry.
func (w *writer) roundIfDue(ctx context.Context) error {
	if reached(w.retry.until) && w.roundIsDue() {
		_, err := w.round(ctx)
		_ = w.noteOutcome(ctx, err) // Status reports it
	}
	_, err := w.term.Note(journalNote) // fails once the term is over
	return err
}

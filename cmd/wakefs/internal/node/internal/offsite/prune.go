package offsite

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
)

// prune deletes the points that have expired, and the packs whose grace is over. From a full bucket
// it also deletes what failed rounds have left.
func (w *writer) prune(ctx context.Context, full bool) error {
	startPhase(w.s.status.setProgress, "deleting old points", 0)
	points, err := w.repo.Points(ctx)
	if err != nil || len(points) == 0 && !full {
		return err
	}
	if err := w.checkNoRival(ctx); err != nil {
		return err
	}
	var newest repo.PointInfo
	var lastPack fs.PackID
	if len(points) > 0 {
		newest = points[len(points)-1]
		p, err := w.repo.Point(ctx, newest) // all ages are measured from it
		if err != nil {
			return err
		}
		lastPack = p.Packs.Last()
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
	var stalled time.Duration
	if full {
		stalled = ageAt(w.s.now(), newest.Taken)
	}
	// The commit also proves that no later leader had stored a pack when the bucket was listed.
	var due []unusedPacks
	err = updateNote(ctx, w.term, unusedNote, func(list *[]unusedPacks) {
		*list, due = ageUnused(*list, unneeded, newest, stalled)
	})
	if err != nil {
		return err
	}
	if full {
		left, err := w.neverInPoint(unneeded, newest, lastPack)
		if err != nil {
			return err
		}
		due = append(due, unusedPacks{Packs: left})
	}
	return w.deletePacks(ctx, due)
}

// maxUnnamedRuns bounds the journal. Older packs are deleted after their grace, like any others.
const maxUnnamedRuns = 256

// reserve takes the next number for a point that names some of the stored packs. It remembers which
// of the others no point has named, because their IDs will no longer tell.
func (j *journal) reserve(named repo.PackSet, stored *inventory) {
	isLastKnown := j.LastPack != 0 || j.Reserved == 0
	var unnamed repo.PackSet
	for _, p := range stored.list {
		wasUnnamed := j.Unnamed.Has(p.id) || isLastKnown && p.id > j.LastPack
		if wasUnnamed && !named.Has(p.id) {
			unnamed.Add(p.id)
		}
	}

	j.Reserved++
	j.LastPack = max(j.LastPack, named.Last())
	j.Unnamed = unnamed[max(len(unnamed)-maxUnnamedRuns, 0):]
}

// neverInPoint returns those of some packs that no point has ever named. No restored site reads
// them, so they need no grace.
func (w *writer) neverInPoint(packs repo.PackSet, newest repo.PointInfo, lastPack fs.PackID) (never repo.PackSet, err error) {
	j, _, err := readNote[journal](w.term, journalNote)
	if err != nil {
		return nil, err
	}
	if newest.Number != j.Reserved && j.LastPack == 0 {
		return nil, nil // a point with unknown packs may still arrive
	}
	for id := range packs.All {
		if id > max(lastPack, j.LastPack) || j.Unnamed.Has(id) {
			never.Add(id)
		}
	}
	return never, nil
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
	for _, hashes := range w.tables { // a round that has failed need not send them again
		for _, h := range hashes {
			tally.add(w.pieces[h].At)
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

package offsite

import (
	"context"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// A writer changes the bucket, during one term and with one version of the settings. It does one
// thing at a time, so nothing is deleted while a round comes to need it.
type writer struct {
	*target
	s      *Service
	term   meta.Term
	system fs.SystemID

	// What the bucket has, from the last survey on.
	packs  inventory
	pieces map[repo.Hash]repo.Blob // of the metadata's files
	tables map[string][]repo.Hash  // the pieces of this store's tables, by name

	refusal *string // the bucket's repo.Refusal; nil until it is known

	// The schedule, on the monotonic clock.
	surveyAt, roundAt time.Time
	checkAt           time.Time // when an idle site next looks for another writer
	listAt            time.Time // from when a round needs a new listing
	pruneDue          bool
	foundFull         bool // the last attempt did, and nothing has been pruned since
	retry             backoff
}

func (s *Service) newWriter(ctx context.Context, term meta.Term, t *target) (*writer, error) {
	system, err := s.o.Meta.System(ctx)
	if err != nil {
		return nil, err
	}
	j, _, err := readNote[journal](term, journalNote)
	if err != nil {
		return nil, err
	}
	w := &writer{
		target: t, s: s, term: term, system: system,
		pieces: map[repo.Hash]repo.Blob{}, tables: map[string][]repo.Hash{},
		retry: backoff{longest: min(t.Every, 5*time.Minute)},
	}
	if age := s.now().Sub(j.Taken); j.WaitingSince.IsZero() && age >= 0 && age < t.Every {
		w.roundAt = time.Now().Add(t.Every - age)
	}
	s.status.observe(term)
	return w, nil
}

func reached(t time.Time) bool { return !time.Now().Before(t) }

func (w *writer) roundIsDue() bool {
	return reached(w.roundAt) && !w.s.status.observe(w.term).waitingSince.IsZero()
}

// doWhatIsDue follows the schedule.
func (w *writer) doWhatIsDue(ctx context.Context) (err error) {
	mayTry := reached(w.retry.until)
	if mayTry && (reached(w.surveyAt) || reached(w.checkAt) || w.roundIsDue()) {
		err = w.noteOutcome(ctx, w.surveyAndRound(ctx))
	}

	// A full bucket fails every round until something is deleted. That cannot wait for the retry,
	// which each failed sync postpones.
	full := w.foundFull
	if full || mayTry && w.pruneDue && err == nil {
		w.pruneDue = false
		w.foundFull = false
		w.notePruned(ctx, w.prune(ctx, full))
	}
	return err
}

func (w *writer) surveyAndRound(ctx context.Context) error {
	if w.roundIsDue() {
		if err := w.s.recordWait(ctx, w.term); err != nil {
			return err
		}
	}
	if reached(w.surveyAt) {
		if _, err := w.survey(ctx, readSample); err != nil {
			return err
		}
		w.surveyAt = time.Now().Add(min(day, max(w.Keep/4, w.Every)))
		w.pruneDue = true
	} else if w.roundIsDue() && reached(w.listAt) { // or the point could name a pack that is gone
		if _, err := w.survey(ctx, readNothing); err != nil {
			return err
		}
	}
	if w.roundIsDue() {
		_, err := w.round(ctx)
		return err
	}
	if reached(w.checkAt) {
		return w.checkSoleWriter(ctx)
	}
	return nil
}

// sync makes a point now. It trusts no earlier listing.
func (w *writer) sync(ctx context.Context, check bool) (result admin.OffsiteSync, err error) {
	depth := readNothing
	if check {
		depth = readAll
	}
	if err := w.s.recordWait(ctx, w.term); err != nil { // the next leader then goes on at once
		return result, err
	}
	damaged, err := w.survey(ctx, depth)
	if err == nil {
		result, err = w.round(ctx)
	}
	if err != nil {
		w.surveyAt, w.roundAt = time.Time{}, time.Time{} // try again in the background
	}
	result.Damaged = damaged
	return result, w.noteOutcome(ctx, err)
}

// recordWait saves since when changes have waited, so that restarts do not hide an outage.
func (s *Service) recordWait(ctx context.Context, term meta.Term) error {
	j, _, err := readNote[journal](term, journalNote)
	if err != nil || !j.WaitingSince.IsZero() {
		return err
	}
	waited := ageAt(time.Now(), s.status.observe(term).waitingSince)
	if waited == 0 {
		return nil
	}
	since := s.now().Add(-waited)
	return updateNote(ctx, term, journalNote, func(j *journal) { j.WaitingSince = since })
}

// noteOutcome records how an attempt has ended, and returns err.
func (w *writer) noteOutcome(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	if err != nil && w.retry.pause == 0 {
		w.s.o.Log.Warn("cannot update the off-site copy; will retry", "url", w.Recovery.URL, "err", err)
	}
	w.retry.note(err != nil)
	w.foundFull = fs.KindOf(err) == fs.KindNoSpace
	w.s.status.update(func(a *activity) { a.writeErr = err })
	return err
}

// notePruned is noteOutcome for prune. A bucket may refuse deletions on purpose, so rounds go on.
func (w *writer) notePruned(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		err = fmt.Errorf("old points and packs are not deleted: %w", err)
		w.s.o.Log.Warn("the off-site copy keeps growing", "url", w.Recovery.URL, "err", err)
	}
	w.s.status.update(func(a *activity) { a.pruneErr = err })
}

// checkOwner returns an error unless this file system may write.
func (w *writer) checkOwner(ctx context.Context) error {
	owner, err := w.repo.Owner(ctx)
	if fs.KindOf(err) == fs.KindCorrupt {
		return fmt.Errorf("%w; if the objects were moved, run `wakefs offsite set NEWURL --recovery FILE`, "+
			"and otherwise `wakefs offsite set --take-over`", err)
	}
	if fs.KindOf(err) == fs.KindPermission {
		return fmt.Errorf("%w; `wakefs offsite set --recovery FILE` takes new credentials", err)
	}
	if err == nil && owner != w.system {
		return fmt.Errorf("file system %s %w", owner, errTakenOver)
	}
	return err
}

// firstRetry is the pause after the first failure.
const firstRetry = 5 * time.Second

// backoff doubles a pause with each failure in a row.
type backoff struct {
	longest, pause time.Duration
	until          time.Time
}

func (b *backoff) note(failed bool) {
	if failed {
		b.pause = min(max(2*b.pause, firstRetry), b.longest)
	} else {
		b.pause = 0
	}
	b.until = time.Now().Add(b.pause)
}

package offsite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// A round makes one point:
//
//  1. It sends the live stripes that the bucket lacks.
//  2. It takes a cut of the metadata, which holds the collector.
//  3. It sends the late stripes, which are live in the cut but have no location there, and ends the
//     hold. Step 1 keeps them few, even in a first upload of weeks.
//  4. It sends the new pieces of the cut's files. Small files are in them.
//  5. It writes the point.
//
// A snapshot could not replace the hold, because the cleaner moves data without before-images.
type round struct {
	*writer
	upload *upload
	buf    []byte // for one stripe or piece
	isLost func(*fs.Stripe) bool

	point   repo.Point
	info    repo.PointInfo
	cutAt   time.Time // on the monotonic clock
	changes uint64    // see meta.Cut.Changes
}

// maxLate bounds the memory of a round, and the size of a point.
const maxLate = 100_000

var errSalvaged = errors.New("lost data is being brought back from the last point; try again")

func (w *writer) round(ctx context.Context) (admin.OffsiteSync, error) {
	result, err := w.tryRound(ctx)
	if errors.Is(err, errSalvaged) {
		return w.tryRound(ctx)
	}
	return result, err
}

func (w *writer) tryRound(ctx context.Context) (result admin.OffsiteSync, err error) {
	began := time.Now()
	if err := w.checkSoleWriter(ctx); err != nil {
		return result, err
	}
	r := &round{writer: w, buf: make([]byte, repo.MaxBlob)}
	if r.upload, err = w.newUpload(); err != nil {
		return result, err
	}
	m, err := w.term.Map()
	if err != nil {
		return result, err
	}
	m.Status = nil // a point waits for the disks that may come back
	r.isLost = lossTest(&m)
	if err := r.sendBacklog(ctx); err != nil {
		return result, err
	}
	r.cutAt, r.info.Taken = time.Now(), w.s.now().Truncate(time.Second)
	if err := w.term.WithCut(ctx, r.sendCut); err != nil {
		return result, err
	}
	if err := r.writePoint(ctx); err != nil {
		return result, err
	}
	w.roundAt = began.Add(w.Every)
	w.s.o.Log.Info("made an off-site point", "point", r.info.Name(), "sent_bytes", r.upload.sent, "took", time.Since(began))
	return admin.OffsiteSync{Point: r.info.Name(), Sent: r.upload.sent, Lost: r.point.Lost}, nil
}

// sendBacklog makes passes over the stripes for as long as each leaves much less than it found.
func (r *round) sendBacklog(ctx context.Context) error {
	for before := uint64(math.MaxUint64); ; {
		_, backlog, err := countBytes(r.term)
		if err != nil {
			return err
		}
		if before != math.MaxUint64 && (backlog < repo.MaxPack || backlog > before/2) {
			return nil
		}
		if err := r.sendPass(ctx, backlog); err != nil {
			return err
		}
		before = backlog
	}
}

// sendPass sends about as many bytes of new stripes as are waiting. A faster writer would otherwise
// keep it going for ever.
func (r *round) sendPass(ctx context.Context, backlog uint64) error {
	r.upload.startPhase("sending data", backlog)
	err := r.term.EachLiveStripe(ctx, func(s *fs.Stripe) error {
		isNew := !s.Offsite.Usable()
		if r.packs.keeps(s.Offsite) || r.isLost(s) || isNew && backlog == 0 {
			return nil
		}
		if isNew {
			backlog -= min(backlog, uint64(s.Len))
			defer r.upload.count(s.Len)
		}
		if !r.isLive(s.ID) || r.s.o.Stripes.ReadWhole(ctx, s, r.buf[:s.Len]) != nil {
			return ctx.Err() // sendLate deals with it, if the point needs it
		}
		_, err := r.upload.addStripe(ctx, s.ID, r.buf[:s.Len])
		return err
	})
	if err != nil {
		return err
	}
	return r.upload.flush(ctx)
}

func (r *round) isLive(id fs.StripeID) bool {
	s, err := r.term.Stripe(id)
	return err == nil && s.Live > 0
}

// sendCut sends all that a cut needs, and fills in the point.
func (r *round) sendCut(ctx context.Context, cut *meta.Cut) (err error) {
	r.changes, r.point.MetadataFormat = cut.Changes, meta.NewestFormat
	if r.point.Inodes, err = cut.Inodes(); err != nil {
		return err
	}
	steps := []func(context.Context, *meta.Cut) error{r.sendLate, r.salvageLost, r.sendFiles, r.listPacks, r.addSecrets}
	for _, step := range steps {
		if err := step(ctx, cut); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) findLate(ctx context.Context, cut *meta.Cut) (late []fs.Stripe, bytes uint64, err error) {
	err = cut.EachLiveStripe(ctx, func(s *fs.Stripe) error {
		r.point.Bytes += uint64(s.Len)
		switch {
		case r.packs.has(s.Offsite):
		case r.isLost(s) && client.Gone(r.s.o.Stripes.ReadWhole(ctx, s, r.buf[:s.Len])):
			// Only the read is proof: shards that may have moved count as missing until a repair.
			r.point.Lost++
		case len(late) == maxLate:
			return errors.New("data is written faster than it is sent, or much of it cannot be read; " +
				"check --limit, the link and `wakefs status`")
		default:
			late = append(late, *s)
			bytes += uint64(s.Len)
		}
		return nil
	})
	return late, bytes, err
}

func (r *round) sendLate(ctx context.Context, cut *meta.Cut) error {
	defer cut.HoldOnly(nil)
	late, bytes, err := r.findLate(ctx, cut)
	if err != nil {
		return err
	}
	cut.HoldOnly(func(id fs.StripeID) bool {
		_, found := slices.BinarySearchFunc(late, id, func(s fs.Stripe, id fs.StripeID) int { return cmp.Compare(s.ID, id) })
		return found
	})
	r.upload.startPhase("sending the newest data", bytes)
	for i := range late {
		s := &late[i]
		if err := r.s.o.Stripes.ReadWhole(ctx, s, r.buf[:s.Len]); err != nil {
			return r.explainUnreadable(s, err)
		}
		at, err := r.upload.addStripe(ctx, s.ID, r.buf[:s.Len])
		if err != nil {
			return err
		}
		r.point.Late = append(r.point.Late, fs.Locate{Stripe: s.ID, At: at})
		r.upload.count(s.Len)
	}
	return nil
}

// salvageLost returns errSalvaged if the base point had data that the cut has lost. This point
// would become the base, and make that loss final.
func (r *round) salvageLost(ctx context.Context, cut *meta.Cut) error {
	if r.point.Lost == 0 {
		return nil
	}
	var outcome error
	unsent := func(s *fs.Stripe) bool { return locationIn(&r.point, s).Pack == 0 }
	err := eachBatch(ctx, cut, unsent, func(list []fs.Stripe) error {
		some, err := r.s.salvageToDisks(ctx, r.target, cut, list)
		if some {
			outcome = errSalvaged
		}
		return err
	})
	if err != nil {
		// The kind is dropped, because full disks must not pass for a full bucket.
		return fmt.Errorf("cannot bring lost data back from the last point: %v", err)
	}
	return outcome
}

// explainUnreadable returns the error of a round that needs a stripe. If that is lost, the failed
// read has told the janitor, and the next round does without it.
func (r *round) explainUnreadable(s *fs.Stripe, err error) error {
	if !r.isLive(s.ID) {
		return fmt.Errorf("data was deleted before it was sent, as happens on nearly full disks; try again: %w", err)
	}
	return fmt.Errorf("some data cannot be read from the disks now; see `wakefs status`: %w", err)
}

// listPacks finds the packs that the point needs.
func (r *round) listPacks(ctx context.Context, cut *meta.Cut) error {
	tally := r.packs.newTally()
	for _, f := range r.point.Files {
		for _, piece := range f.Pieces {
			tally.add(piece.At)
		}
	}
	err := cut.EachLiveStripe(ctx, func(s *fs.Stripe) error {
		tally.add(locationIn(&r.point, s))
		return nil
	})
	if err != nil {
		return err
	}
	tally.record()
	r.point.Packs = tally.packs(true)
	return nil
}

// locationIn returns where a point has one of the stripes in its metadata.
func locationIn(p *repo.Point, s *fs.Stripe) fs.Location {
	i, found := slices.BinarySearchFunc(p.Late, s.ID, func(l fs.Locate, id fs.StripeID) int { return cmp.Compare(l.Stripe, id) })
	if found {
		return p.Late[i].At
	}
	return s.Offsite
}

// addSecrets adds every note that the authority has encrypted.
func (r *round) addSecrets(_ context.Context, cut *meta.Cut) error {
	notes, err := cut.Notes()
	r.point.Secrets = map[string][]byte{}
	for name, value := range notes {
		if plain, err := r.s.o.Trust.Unseal(name, value); err == nil {
			r.point.Secrets[name] = plain
		}
	}
	return err
}

// writePoint reserves the point's number by a commit. The point of a deposed leader may still
// arrive, but never counts as newer than those of the next.
func (r *round) writePoint(ctx context.Context) error {
	if err := r.checkSoleWriter(ctx); err != nil {
		return err
	}
	err := updateNote(ctx, r.term, journalNote, func(j *journal) {
		j.reserve(r.point.Packs, &r.packs)
		r.info.Number = j.Reserved
	})
	if err == nil {
		err = r.repo.PutPoint(ctx, r.info, &r.point)
	}
	if err != nil {
		return err
	}
	clear(r.pieces)
	r.learnPieces(&r.point)
	err = updateNote(ctx, r.term, journalNote, func(j *journal) {
		j.Point, j.Taken, j.WaitingSince = r.info.Name(), r.info.Taken, time.Time{}
		j.Base = identify(r.info, &r.point)
	})
	if err != nil {
		return err
	}
	r.s.status.update(func(a *activity) {
		a.saved, a.waitingSince = r.changes, r.cutAt
		a.broken = nil
		if a.term == r.term && r.term.Changes() == r.changes {
			a.waitingSince = time.Time{}
		}
	})
	return nil
}

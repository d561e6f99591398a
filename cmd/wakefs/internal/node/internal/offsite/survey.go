package offsite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
)

// A depth says how many packs a survey reads.
type depth uint8

const (
	readNothing depth = iota
	readSample
	readAll
)

const (
	samplePacks = 2   // that readSample reads
	maxListed   = 100 // objects, problems or files that a report names
)

// listingPause is how many times as long as a listing has taken the rounds go on without another.
// So a huge bucket is not listed all the time.
const listingPause = 10

// names is a list without repetitions, of up to maxListed entries.
type names []string

func (n *names) add(name string) {
	if len(*n) < maxListed && !slices.Contains(*n, name) {
		*n = append(*n, name)
	}
}

// A surveyor compares the bucket with what the metadata and the newest point expect. There is no
// code to repair an object: what it held is marked as damaged, and the next round sends it again.
type surveyor struct {
	*writer
	newest  repo.PackSet // the packs of the newest point
	damaged names
}

// survey learns what the bucket has, and returns the objects that are damaged.
func (w *writer) survey(ctx context.Context, d depth) ([]string, error) {
	startPhase(w.s.status.setProgress, "listing the bucket", 0)
	v := &surveyor{writer: w}
	began := time.Now()
	err := w.checkSoleWriter(ctx)
	if err == nil { // before the packs, so that a point which arrives meanwhile seems to lack none
		err = v.readNewestPoint(ctx)
	}
	if err == nil {
		err = v.listPacks(ctx)
	}
	if err == nil {
		w.listAt = time.Now().Add(listingPause * time.Since(began))
	}
	if err == nil && d != readNothing {
		err = v.readPacks(ctx, d)
	}
	if len(v.damaged) > 0 {
		w.s.o.Log.Error("the off-site copy is damaged; the next point replaces what the disks still have",
			"url", w.Recovery.URL, "objects", v.damaged)
	}
	return v.damaged, err
}

// found records a damaged object.
func (v *surveyor) found(object string) {
	v.damaged.add(object)
	v.noteBroken(fmt.Errorf("the object %s is missing or damaged, and no point has replaced it yet", object))
}

// noteBroken makes the cluster unhealthy until the next point, which is due at once.
func (w *writer) noteBroken(why error) {
	w.needPoint()
	w.s.status.update(func(a *activity) { a.broken = why })
}

// needPoint makes a round due, although nothing may have changed.
func (w *writer) needPoint() {
	w.roundAt = time.Time{}
	w.s.status.update(func(a *activity) {
		if a.waitingSince.IsZero() {
			a.waitingSince = time.Now()
		}
	})
}

// readNewestPoint learns which pieces of the metadata need not be sent again.
func (v *surveyor) readNewestPoint(ctx context.Context) error {
	points, err := v.repo.Points(ctx)
	if err != nil {
		return err
	}
	for _, info := range slices.Backward(points) {
		p, err := v.repo.Point(ctx, info)
		if damage, ok := errors.AsType[*fs.Error](err); ok && damage.Kind == fs.KindCorrupt {
			v.found(damage.Path)
			continue
		}
		if err != nil {
			return err
		}
		v.newest = p.Packs
		v.learnPieces(p)
		return v.correctJournal(ctx, info.Name(), info.Taken)
	}
	return v.correctJournal(ctx, "", time.Time{})
}

func (w *writer) learnPieces(p *repo.Point) {
	for _, f := range p.Files {
		for _, piece := range f.Pieces {
			if _, known := w.pieces[piece.Hash]; !known { // it may be known as damaged
				w.pieces[piece.Hash] = piece.Blob
			}
		}
	}
}

// correctJournal makes the status name the newest point that the bucket really has.
func (v *surveyor) correctJournal(ctx context.Context, point string, taken time.Time) error {
	j, _, err := readNote[journal](v.term, journalNote)
	if err != nil || j.Point == point {
		return err
	}
	v.needPoint()
	if repo.ParsePoint(point).Number < repo.ParsePoint(j.Point).Number {
		v.noteBroken(fmt.Errorf("the bucket has lost the point %s, and no point has replaced it yet", j.Point))
	}
	return updateNote(ctx, v.term, journalNote, func(j *journal) { j.Point, j.Taken = point, taken })
}

// listPacks finds the packs that are missing or truncated.
func (v *surveyor) listPacks(ctx context.Context) error {
	if err := v.packs.refresh(ctx, v.repo); err != nil {
		return err
	}
	for id := range v.newest.All {
		if _, listed := v.packs.index(id); listed {
			continue
		}
		if err := v.confirmAbsent(ctx, id); err != nil {
			return err
		}
		v.found(repo.PackName(id))
	}
	m, err := v.term.Map()
	if err != nil {
		return err
	}
	isLost := lossTest(&m)
	// Stripes also lack their packs in a new copy, and in older metadata. That is no damage.
	isAbsent := func(at fs.Location) bool {
		absent := at.Usable() && !v.packs.has(at)
		if absent && v.newest.Has(at.Pack) {
			v.found(repo.PackName(at.Pack))
		}
		return absent
	}
	for hash, blob := range v.pieces {
		if isAbsent(blob.At) {
			delete(v.pieces, hash)
		}
	}
	return eachBatch(ctx, v.term, func(s *fs.Stripe) bool { return isAbsent(s.Offsite) }, func(list []fs.Stripe) error {
		v.needPoint()
		for i := range list {
			pack := list[i].Offsite.Pack
			_, listed := v.packs.index(pack)
			if listed || v.newest.Has(pack) || !isLost(&list[i]) { // what the disks have is just sent again
				continue
			}
			if err := v.confirmAbsent(ctx, pack); err != nil {
				return err
			}
		}
		return markDamaged(ctx, v.term, list)
	})
}

// confirmAbsent returns an error if the bucket has a pack that it has not listed.
func (v *surveyor) confirmAbsent(ctx context.Context, id fs.PackID) error {
	if err := v.repo.ProbePack(ctx, id); err != nil {
		return unlessDamage(err)
	}
	return fmt.Errorf("the bucket's listing lacks %s, which exists; if that lasts, check the server", repo.PackName(id))
}

// readPacks finds the packs that are altered, and the damaged ones that are intact again.
func (v *surveyor) readPacks(ctx context.Context, d depth) error {
	sample := sampleOf(v.newest)
	chosen := func(at fs.Location) bool {
		return at.Usable() && (d == readAll || slices.Contains(sample, at.Pack))
	}
	total, _, err := countBytes(v.term)
	if err != nil {
		return err
	}
	if d != readAll {
		total = 0
	}
	progress := startPhase(v.s.status.setProgress, "reading the bucket", total)
	if err := v.readPieces(ctx, chosen); err != nil {
		return err
	}
	pick := func(s *fs.Stripe) bool {
		_, listed := v.packs.index(s.Offsite.Pack)
		return chosen(s.Offsite) || d == readAll && listed
	}
	return eachBatch(ctx, v.term, pick, func(list []fs.Stripe) error {
		var bad []fs.Stripe
		var cleared []fs.Op
		err := readStripes(ctx, v.repo, list, func(s *fs.Stripe, _ []byte, damage error) error {
			progress.add(uint64(s.Len))
			if damage != nil {
				bad = append(bad, *s)
				v.found(repo.PackName(s.Offsite.Pack))
			} else if s.Offsite.Damaged {
				s.Offsite.Damaged = false
				cleared = append(cleared, &fs.Locate{Stripe: s.ID, At: s.Offsite})
			}
			return nil
		})
		if err == nil && len(cleared) > 0 {
			err = v.term.Commit(ctx, cleared...)
		}
		return errors.Join(err, markDamaged(ctx, v.term, bad))
	})
}

func (v *surveyor) readPieces(ctx context.Context, chosen func(fs.Location) bool) error {
	var hashes []repo.Hash
	var blobs []repo.Blob
	for hash, blob := range v.pieces {
		if chosen(blob.At) {
			hashes, blobs = append(hashes, hash), append(blobs, blob)
		}
	}
	return v.repo.ReadMany(ctx, blobs, func(i int, _ []byte, damage error) error {
		if blob := blobs[i]; damage != nil {
			blob.At.Damaged = true
			v.pieces[hashes[i]] = blob
			v.found(repo.PackName(blob.At.Pack))
		}
		return nil
	})
}

// sampleOf returns up to samplePacks random packs, by reservoir sampling.
func sampleOf(set repo.PackSet) (sample []fs.PackID) {
	seen := 0
	for id := range set.All {
		seen++
		if len(sample) < samplePacks {
			sample = append(sample, id)
		} else if i := rand.IntN(seen); i < samplePacks {
			sample[i] = id
		}
	}
	return sample
}

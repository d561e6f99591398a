package uploadlink

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
)

// MaxDelivery is the most files of one delivery. Its Tx must fit into the smallest node.
const MaxDelivery = 5000

// timePerFile extends the timeout of a delivery, which makes a few requests for each file.
const timePerFile = 100 * time.Millisecond

// keepStaged is how long a delivery waits for its next file. That may take twelve hours to send.
const keepStaged = 24 * time.Hour

// The errors of Deliver that a link's holder may learn.
var (
	ErrIncomplete = errors.New("files of this delivery are missing, or have waited for over a day; send all of them again")
	ErrTooMany    = fmt.Errorf("a delivery can have %d files; send fewer at a time, or an archive", MaxDelivery)
)

// A Delivered is a file that has appeared. It is not for the link's holder to see.
type Delivered struct {
	Path string
	Size int64
}

// Deliver makes the files of a delivery appear at once, if it has at least want. Errors:
// ErrIncomplete, ErrTooMany, ErrReceived, and those of Receive.
func (l *Link) Deliver(ctx context.Context, delivery string, want int) (files []Delivered, err error) {
	t, err := l.s.enter(l.ID)
	if err != nil {
		return nil, err
	}
	defer l.s.leave(l.ID, t)
	t.committing <- struct{}{}
	defer func() { <-t.committing }()

	// It goes on if the sender leaves, so that the outcome is known.
	timeout := metaTimeout + time.Duration(min(want, MaxDelivery))*timePerFile
	err = untilNoConflict(context.WithoutCancel(ctx), timeout, func(ctx context.Context) error {
		files, err = l.tryDeliver(ctx, delivery, want)
		return err
	})
	return files, err
}

func (l *Link) tryDeliver(ctx context.Context, delivery string, want int) ([]Delivered, error) {
	st, err := l.s.readStage(ctx, stageName(l.ID, delivery))
	if err != nil {
		return nil, err
	}
	now, err := l.s.Open(ctx, l.token) // after the stage, so that it has the receipt if that is gone
	if err != nil {
		return nil, err
	}

	receipt := digest(fmt.Sprint("/delivery ", want, " ", delivery))
	switch {
	case st == nil && slices.Contains(now.record.Receipts, receipt):
		return nil, ErrReceived
	case st == nil:
		return nil, ErrIncomplete
	case st.hasMore:
		return nil, ErrTooMany
	case len(st.files) < want: // another node may have delivered them while they were listed
		return nil, l.s.conflictIfStale(ctx, st, ErrIncomplete)
	}

	d := &userfs.Delivery{Folder: now.dir, Xattr: Xattr, Value: l.ID}
	if d.Files, err = l.s.parcelsOf(ctx, st); err != nil {
		return nil, err
	}

	now.files.WithTimeout = context.WithCancel // ctx has a longer one

	// The note is read last, because each upload through another node changes it.
	paths, err := now.files.Deliver(ctx, d, func() ([]fs.Op, error) { return l.closeStage(ctx, st, receipt) })
	if err != nil {
		return nil, l.s.conflictIfStale(ctx, st, err)
	}

	files := make([]Delivered, len(paths))
	for i, p := range paths {
		files[i] = Delivered{p, d.Files[i].Source.Size}
	}
	return files, nil
}

// parcelsOf returns the files of a stage, in the order of their paths.
func (s *Store) parcelsOf(ctx context.Context, st *stage) (parcels []userfs.Parcel, err error) {
	for _, f := range st.files {
		value, err := s.cfg.Files.Meta().GetXattr(ctx, f.Attr.Ino, labelXattr)
		if err != nil {
			return nil, conflictIfChanged(err)
		}
		var l label
		if err := json.Unmarshal(value, &l); err != nil {
			return nil, err
		}
		parcels = append(parcels, userfs.Parcel{Source: f.Attr, Names: strings.Split(string(l.Path), "/"), Modified: l.Modified})
	}

	slices.SortFunc(parcels, func(a, b userfs.Parcel) int {
		return cmp.Or(slices.Compare(a.Names, b.Names), cmp.Compare(a.Source.Ino, b.Source.Ino))
	})
	return parcels, nil
}

// closeStage returns the operations that end a stage whose files are delivered.
func (l *Link) closeStage(ctx context.Context, st *stage, receipt string) ([]fs.Op, error) {
	now, err := l.s.Open(ctx, l.token)
	if err != nil {
		return nil, err
	}

	now.record.unstage(st)
	now.record.remember(receipt)
	note, err := now.record.put()
	return append(st.removal(), note), err
}

// unstage stays at zero because a record that release 0.7.0 last changed has no Staged.
func (r *record) unstage(st *stage) { r.Staged = max(r.Staged-st.bytes(), 0) }

// Discard deletes the files of a delivery that has not appeared, which then no longer count.
func (l *Link) Discard(ctx context.Context, delivery string) error {
	return l.s.discard(context.WithoutCancel(ctx), stageName(l.ID, delivery))
}

func (s *Store) discard(ctx context.Context, name string) error {
	for hasMore := true; hasMore; {
		err := untilNoConflict(ctx, metaTimeout, func(ctx context.Context) (err error) {
			hasMore, err = s.discardSome(ctx, name)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) discardSome(ctx context.Context, name string) (hasMore bool, err error) {
	id, _, _ := strings.Cut(name, ".")
	r, err := s.read(ctx, id) // first, so that the Tx conflicts if the stage changes
	if err != nil {
		return false, err
	}
	st, err := s.readStage(ctx, name)
	if err != nil || st == nil {
		return false, err
	}

	ops := st.removal()
	if r != nil {
		r.Files -= int64(len(st.files))
		r.Bytes -= st.bytes()
		r.unstage(st)
		note, err := r.put()
		if err != nil {
			return false, err
		}
		ops = append(ops, note)
	}
	return st.hasMore, conflictIfChanged(s.propose(ctx, ops))
}

// Sweep discards the deliveries that are abandoned, or whose link is removed. Several nodes may do
// so at once.
func (s *Store) Sweep(ctx context.Context) error {
	names := stagingPath()
	w, err := s.walk(ctx, names)
	if err != nil || len(w.Steps) <= len(names) {
		return err
	}

	for entry, err := range fs.Entries(ctx, s.cfg.Files.Meta(), w.Steps[len(names)].Attr.Ino, "") {
		if err != nil {
			return err
		}
		id, _, _ := strings.Cut(entry.Name, ".")
		r, err := s.read(ctx, id)
		if err != nil {
			return err
		}

		if r != nil && s.cfg.Clock()-entry.Attr.Mtime < int64(keepStaged) {
			continue
		}
		if err := s.discard(ctx, entry.Name); err != nil {
			return err
		}
	}
	return nil
}

package offsite

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
)

// While programs use the file system, each pack takes at least yieldFactor times as long as reading
// and sealing it did, up to maxYield. A slow link makes that pause by itself.
const (
	yieldFactor = 16
	maxYield    = time.Second
)

// An upload sends the blobs of one round, a pack at a time. It must not be used after an error.
type upload struct {
	w      *writer
	packer *repo.Packer
	sent   uint64 // bytes
	// progress gets the bytes that count has been called with, once they are stored.
	progress *meter

	// Of the pack that is being filled.
	located []fs.Op
	counted uint64
	began   time.Time
	changes uint64 // the term's Changes when the pack before was full
}

func (w *writer) newUpload() (*upload, error) {
	packer, err := w.repo.NewPacker(w.packs.nextID)
	return &upload{w: w, packer: packer, began: time.Now(), changes: w.term.Changes()}, err
}

// startPhase begins a phase of so many bytes.
func (u *upload) startPhase(name string, bytes uint64) {
	u.progress, u.counted = startPhase(u.w.s.status.setProgress, name, bytes), 0
}

// count notes bytes of the phase that are done with the next flush.
func (u *upload) count(bytes uint32) { u.counted += uint64(bytes) }

// add returns where data will be. The inventory has that location once it is true.
func (u *upload) add(ctx context.Context, data []byte) (fs.Location, error) {
	if !u.packer.Fits(len(data)) || len(u.located) == stripeBatch {
		if err := u.flushAndYield(ctx); err != nil {
			return fs.Location{}, err
		}
	}
	return u.packer.Add(data), nil
}

// addStripe is add, and commits the location once it is true.
func (u *upload) addStripe(ctx context.Context, id fs.StripeID, data []byte) (fs.Location, error) {
	at, err := u.add(ctx, data)
	if err == nil {
		u.located = append(u.located, &fs.Locate{Stripe: id, At: at})
	}
	return at, err
}

func (u *upload) flushAndYield(ctx context.Context) error {
	until := u.began.Add(min(yieldFactor*time.Since(u.began), maxYield))
	changes := u.w.term.Changes()
	busy := changes != u.changes || u.w.s.o.Busy()
	err := u.flush(ctx)
	if err == nil && busy {
		err = fs.Sleep(ctx, time.Until(until))
	}
	u.began, u.changes = time.Now(), changes
	return err
}

// flush stores what has been added.
func (u *upload) flush(ctx context.Context) error {
	size := u.packer.Len()
	if size == 0 {
		return nil
	}
	id, err := u.packer.Flush(ctx)
	if err != nil {
		return err
	}
	u.w.packs.add(id, size)
	u.sent += uint64(size)
	u.progress.add(u.counted)
	located := u.located
	u.located, u.counted = nil, 0
	if len(located) == 0 {
		return nil
	}
	return u.w.term.Commit(ctx, located...)
}

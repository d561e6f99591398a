package client

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// The leader may refuse to record that a file is closed: the user of a token is suspended, or the
// metadata has no space. It would then count the file as being written for as long as the session
// lasts. So the client repeats the release until the leader has it. The writes that were refused
// are not repeated, because their writer has got an error.

// An unreportedRelease is what stays of such a file once nothing refers to it.
type unreportedRelease struct {
	announce, held bool
	unfinished     string
}

// recordRelease is recordUse for a file that has lost a writer. It notes if that must be repeated.
func (f *file) recordRelease(ctx context.Context) error {
	var err error
	if !f.useIsCurrent() {
		err = f.updateUse(ctx, nil, fs.Queued)
	}
	f.setUnreported(isWorthRepeating(err))
	return unlessUnrecordable(err)
}

func isWorthRepeating(err error) bool {
	return err != nil && fs.KindOf(err) != fs.KindNotFound && fs.KindOf(err) != fs.KindReadOnly
}

func (f *file) setUnreported(unreported bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.unreported = unreported
}

// awaitsReport reports whether the release of the file's last writer must be repeated.
func (f *file) awaitsReport() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.unreported && f.mu.writers == 0
}

func (f *file) repeatRelease(ctx context.Context) error {
	if !f.awaitsReport() {
		return nil
	}

	// The refusal may end between two requests, and the release must not go without the others.
	err := f.commit(ctx, flushOptions{wait: fs.Queued, close: true, released: true})
	if err == nil {
		err = f.markUnannounced(ctx)
	}
	if isWorthRepeating(err) {
		return err
	}
	return errors.Join(err, f.recordRelease(ctx))
}

// repeatReleases stops at the first release that is still refused.
func (c *Client) repeatReleases(ctx context.Context) {
	files := c.getFiles((*file).awaitsReport)
	c.mu.Lock()
	forgotten := slices.Collect(maps.Keys(c.mu.unreported))
	c.mu.Unlock()
	for _, ino := range forgotten {
		files = append(files, c.get(ino))
	}

	refused := false
	for _, f := range files {
		if !refused {
			if err := f.repeatRelease(ctx); err != nil {
				c.o.Log.Debug("cannot record yet that a file is closed", "ino", f.ino, "err", err)
			}
			refused = f.awaitsReport()
		}
		c.putAndDiscard(ctx, f)
	}
}

// saveUnreportedLocked is for a file that loses its last reference. The caller holds c.mu and f.mu.
func (c *Client) saveUnreportedLocked(f *file) {
	if !f.mu.unreported {
		return
	}

	losesAppends := len(f.mu.spans) > 0 && f.mu.unfinished == "" // other losses are marked
	c.mu.unreported[f.ino] = unreportedRelease{
		announce: f.mu.arrival.isDue() && !losesAppends, held: f.mu.arrival.held, unfinished: f.mu.unfinished,
	}
}

// restoreUnreportedLocked is for a file that gets its first reference. The caller holds c.mu.
func (c *Client) restoreUnreportedLocked(f *file) {
	saved, found := c.mu.unreported[f.ino]
	if !found {
		return
	}

	delete(c.mu.unreported, f.ino)
	f.mu.unreported = true
	f.mu.use = useUnknown
	f.mu.unfinished = saved.unfinished
	f.mu.arrival.restore(saved.announce, saved.held)
}

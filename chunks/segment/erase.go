package segment

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// eraseSteps bounds the attempts to empty one segment. Each is complete unless space is short.
const eraseSteps = 64

// Erase removes every segment that has a deleted shard, after copying its live ones. Punching a
// hole is not enough, since that leaves the ends of a record.
func (s *Store) Erase(ctx context.Context) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.leave()
	for _, u := range s.ix.usage() {
		gone := u.used == u.live+u.pending
		for step := 0; !gone; step++ {
			var err error
			gone, err = s.eraseStep(u.id)
			switch {
			case err != nil:
				return err
			case ctx.Err() != nil:
				return contextError(ctx.Err())
			case step == eraseSteps:
				return fs.Errorf("erase", fs.KindCorrupt, segmentName(u.id),
					"some of its shards cannot be moved; run `wakefs fsck --repair`, or replace the disk")
			}
		}
	}
	return nil
}

// eraseStep takes a step toward removing a segment, and reports whether that is gone.
func (s *Store) eraseStep(id uint32) (gone bool, err error) {
	s.maintMu.Lock()
	defer s.maintMu.Unlock()
	if _, exists := s.ix.stat(id); exists {
		err = s.shrink(id)
	}
	if err == nil || err == errInterrupted {
		err = s.release()
	}
	_, exists := s.ix.stat(id)
	return !exists, err
}

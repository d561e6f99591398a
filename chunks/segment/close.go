package segment

import (
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// closeWait is how long Close waits for the index database on a failed disk.
const closeWait = 2 * time.Second

// Close waits for calls in flight and for compaction to stop, makes everything durable and unlocks
// the directory. Later calls return KindUnavailable. A failed store closes without an error, since
// the failure was already reported.
func (s *Store) Close() error {
	s.mu.Lock()
	select {
	case <-s.closing:
		s.mu.Unlock()
		return nil
	default:
		close(s.closing)
	}
	s.mu.Unlock()
	s.done.Wait()
	s.life.Lock()
	defer s.life.Unlock()

	var err error
	if s.failed() == nil {
		err = s.log.close()
		if err == nil {
			err = s.flush()
		}
	}
	err = errors.Join(err, s.closeIndex())
	if errors.Is(err, fs.KindNoSpace) {
		err = nil // only the index is affected, and the segments have all the data
	}
	err = errors.Join(err, s.handles.closeAll(), s.fsys.close(), s.lock.Close())
	if s.failed() != nil {
		return nil
	}
	return err
}

// closeIndex closes the database. An abandoned one would block forever, so only its lock is
// released, which lets the disk be reopened.
func (s *Store) closeIndex() error {
	closed := make(chan error, 1)
	go func() { closed <- s.ix.db.Close() }()
	select {
	case err := <-closed:
		s.released = true
		return err
	case <-s.abandoned:
		return s.unlockIndex()
	case <-s.broken:
	}
	select {
	case err := <-closed:
		s.released = true
		return err
	case <-s.abandoned:
		return s.unlockIndex()
	case <-time.After(closeWait):
		return nil
	}
}

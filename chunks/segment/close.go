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
	err = errors.Join(err, s.closeFiles())
	if s.failed() != nil {
		return nil
	}
	return err
}

// closeFiles closes all that is still open, so that the disk can be unmounted or reopened.
func (s *Store) closeFiles() error {
	return errors.Join(s.indexFiles.revoke(), s.handles.closeAll(), s.fsys.close(), s.lock.Close())
}

// closeIndex closes the database. It does not wait for an abandoned one, which would block forever.
func (s *Store) closeIndex() error {
	closed := make(chan error, 1)
	go func() { closed <- s.ix.db.Close() }()
	select {
	case err := <-closed:
		s.released = true
		return err
	case <-s.abandoned:
		return nil
	case <-s.broken:
	}
	select {
	case err := <-closed:
		s.released = true
		return err
	case <-s.abandoned:
		return nil
	case <-time.After(closeWait):
		return nil
	}
}

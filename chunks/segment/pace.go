package segment

import (
	"cmp"
	"context"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
)

// TimeWrite returns how long the disk takes for a small durable write. An error does not fail the
// store: SelfTest decides that.
func (s *Store) TimeWrite(ctx context.Context) (time.Duration, error) {
	if err := s.enter(ctx); err != nil {
		return 0, err
	}
	defer s.leave()
	s.testMu.Lock()
	defer s.testMu.Unlock()

	f, err := disk.NewFile(s.fsys, testFile)
	if err != nil {
		return 0, err
	}
	// The first write also makes the new file durable, which that of a shard rarely has to.
	_, first := timeWrite(f)
	took, second := timeWrite(f)
	return took, cmp.Or(first, second, f.Close(), s.fsys.Remove(testFile))
}

func timeWrite(f disk.File) (time.Duration, error) {
	began := time.Now()
	if _, err := f.WriteAt([]byte(formatName), 0); err != nil {
		return 0, err
	}
	err := f.Sync()
	return time.Since(began), err
}

package segment

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/wakefs/wakefs/fs"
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

const (
	// directBlock is the size and the alignment of a read that bypasses the page cache. Go's heap
	// aligns a buffer of this size to it.
	directBlock = 4096
	// readStride is how many shards TimeRead advances, to get past what the drive has read ahead.
	readStride = 64
)

// TimeRead returns how long the disk takes to read a block that bypasses the page cache, from a
// shard that follows after, or else the first. Pass next to the following call. A store without
// shards takes no time. An error does not fail the store: the file system may have no direct reads,
// or the shard may have moved.
func (s *Store) TimeRead(ctx context.Context, after fs.ShardAddr) (took time.Duration, next fs.ShardAddr, err error) {
	if err := s.enter(ctx); err != nil {
		return 0, after, err
	}
	defer s.leave()

	list, err := s.ix.list(after, readStride)
	if err == nil && len(list) == 0 {
		list, err = s.ix.list(fs.ShardAddr{}, 1)
	}
	if err != nil || len(list) == 0 {
		return 0, fs.ShardAddr{}, err
	}
	next = list[len(list)-1].Addr
	e, ok, err := s.ix.get(next)
	if !ok {
		return 0, next, cmp.Or(err, errMoved)
	}

	f, err := s.fsys.OpenFile(segmentName(e.seg), disk.Direct)
	if err != nil {
		return 0, next, err
	}
	defer f.Close()

	block := make([]byte, directBlock)
	began := time.Now()
	if _, err := f.ReadAt(block, e.off-e.off%directBlock); err != nil && err != io.EOF {
		return 0, next, err
	}
	return time.Since(began), next, nil
}

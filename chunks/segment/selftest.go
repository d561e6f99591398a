package segment

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// An error does not say whether one sector is bad or the whole disk, and stat and statfs go on
// working on a dead file system. So the store tests its disk: when it opens, after any error, and
// when its owner calls SelfTest.

// testFile exists only during a self-test.
const testFile = "selftest"

// SelfTest writes a file, reads it and removes it, and fails the store if the disk cannot do that.
// It blocks if the disk does.
func (s *Store) SelfTest(ctx context.Context) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.leave()
	return s.selfTest()
}

// selfTest is SelfTest within a call.
func (s *Store) selfTest() error {
	s.testMu.Lock()
	defer s.testMu.Unlock()
	if err := s.failed(); err != nil {
		return err
	}
	short, err := testDisk(s.fsys)
	if err != nil {
		s.Fail(err)
	} else if short {
		s.doubted.Store(true)
	}
	return s.failed()
}

// testDisk returns an error unless a disk is present and works. A lack of space, memory or file
// descriptors is no fault of the disk, but leaves that open, and is reported as short.
func testDisk(fsys disk.FS) (short bool, err error) {
	if err := fsys.Check(); err != nil {
		return false, err
	}
	err = useTestFile(fsys, 0, 0)
	if err == nil {
		return false, nil
	}
	for _, shortage := range []error{fs.KindNoSpace, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE} {
		if errors.Is(err, shortage) {
			return true, nil
		}
	}
	return false, fmt.Errorf("the disk has failed its self-test: %w", err)
}

// Unwritable returns why the disk cannot take a whole segment although it passes its self-test, or
// nil. A limit on the size of files, a quota and a lack of inodes are such causes. A disk that
// shows that it is full has none. The store goes on serving what it has.
func (s *Store) Unwritable() error {
	if err := s.unwritable.Load(); err != nil {
		return *err
	}
	return nil
}

// noteRefusal records that the file system has refused something for lack of space. Unless its free
// space explains that, the disk counts as full until testSegment succeeds.
func (s *Store) noteRefusal(err error) {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return // the store itself has refused, to keep its reserve
	}
	s.doubted.Store(true)
	s.noteSpace()
	if b := s.space.Load(); b != nil && b.room(ordinary) > b.segment {
		s.unwritable.Store(&err)
	} else {
		s.unwritable.Store(nil)
	}
}

// refuses reports whether the disk is full although it shows free space.
func (s *Store) refuses() bool { return errors.Is(s.Unwritable(), fs.KindNoSpace) }

// testSegment updates Unwritable by a write where a segment ends, if a call has failed since the
// last such write that succeeded.
func (s *Store) testSegment() {
	if !s.doubted.Swap(false) {
		return
	}
	s.testMu.Lock()
	defer s.testMu.Unlock()
	b := s.space.Load()
	off := max(0, b.segment-int64(len(formatName)))
	before := int64(0)
	if s.refuses() && b.room(ordinary) > b.segment { // a few free bytes would take no shard
		before = min(off, fs.MaxStripe)
	}
	switch err := useTestFile(s.fsys, off, before); {
	case err == nil:
		s.unwritable.Store(nil)
	case errors.Is(err, fs.KindNoSpace):
		s.noteRefusal(err)
	default:
		s.doubted.Store(true)
		s.unwritable.Store(&err)
	}
}

// useTestFile makes each kind of call that storing a shard at an offset needs, and returns the
// first error. It also allocates some bytes before the offset.
func useTestFile(fsys disk.FS, off, before int64) error {
	if _, err := fsys.Space(); err != nil {
		return err
	}
	f, err := disk.NewFile(fsys, testFile)
	if err != nil {
		return err
	}
	return cmp.Or(writeAndRead(f, off, before), f.Close(), fsys.Remove(testFile), fsys.SyncDir("."))
}

func writeAndRead(f disk.File, off, before int64) error {
	written := []byte(formatName)
	if err := f.Preallocate(off-before, before+int64(len(written))); err != nil {
		return err
	}
	if _, err := f.WriteAt(written, off); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if _, err := f.Stat(); err != nil {
		return err
	}
	read := make([]byte, len(written))
	if _, err := f.ReadAt(read, off); err != nil {
		return err
	}
	if !bytes.Equal(read, written) {
		return errors.New("it returns other bytes than were written")
	}
	return nil
}

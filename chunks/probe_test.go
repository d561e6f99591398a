package chunks_test

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestFailureIsFoundWithoutCalls breaks a disk that gets no further calls.
func TestFailureIsFoundWithoutCalls(t *testing.T) {
	for _, c := range []struct {
		op     disk.Op
		used   bool
		within time.Duration
	}{
		{disk.OpRead, false, 6 * time.Second},
		{disk.OpSync, true, 66 * time.Second},
		{disk.OpSync, false, 25 * time.Hour},
	} {
		t.Run(c.within.String(), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				d := disk.NewFaulty(disk.NewMem())
				s, err := chunks.Open(chunks.Options{ID: 7, Disk: d, ScrubRate: -1})
				check(t, err)
				time.Sleep(time.Second)
				if c.used {
					_, err := s.List(t.Context(), fs.ShardAddr{}, 1)
					check(t, err)
				}
				d.Add(disk.Fault{Op: c.op, Err: syscall.EIO})
				time.Sleep(c.within)
				if s.Failed() == nil {
					t.Error("the server has not failed")
				}
				d.Heal()
				check(t, s.Close())
			})
		})
	}
}

// TestWritesThatKeepFailingAreReported rejects writes in a way that the self-test forgives. The
// server must say so while that lasts, and go on serving reads.
func TestWritesThatKeepFailingAreReported(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		d := disk.NewFaulty(disk.NewMem())
		s, err := chunks.Open(chunks.Options{ID: 7, Disk: d, ScrubRate: -1, Segment: segment.Options{SegmentSize: 1 << 20}})
		check(t, err)
		old := fs.ShardAddr{Stripe: 1}
		check(t, s.Put(t.Context(), old, fs.Owner{}, []byte("x")))
		d.Add(disk.Fault{Op: disk.OpPreallocate, Err: syscall.ENOMEM})
		if s.Put(t.Context(), fs.ShardAddr{Stripe: 2}, fs.Owner{}, make([]byte, 1<<20)) == nil {
			t.Error("the write succeeds")
		}
		time.Sleep(time.Minute)
		if err := s.Unwritable(); !errors.Is(err, syscall.ENOMEM) {
			t.Errorf("Unwritable returns %v", err)
		}
		check(t, s.Get(t.Context(), old, 0, make([]byte, 1)))
		d.Heal()
		time.Sleep(time.Minute)
		check(t, s.Unwritable())
		check(t, s.Close())
	})
}

// TestRefusingDiskCountsAsFull denies new files to a disk that shows free space, as a quota or a
// lack of inodes does. A write finds that out, and so does the self-test.
func TestRefusingDiskCountsAsFull(t *testing.T) {
	for _, errno := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		for _, writes := range []bool{true, false} {
			t.Run(fmt.Sprint(errno, ", writes: ", writes), func(t *testing.T) {
				testkit.Simulate(t, func(t *testing.T) { refuseNewFiles(t, errno, writes) })
			})
		}
	}
}

func refuseNewFiles(t *testing.T, errno error, writes bool) {
	d := disk.NewFaulty(disk.NewMem())
	s, err := chunks.Open(chunks.Options{ID: 7, Disk: d, ScrubRate: -1, Segment: segment.Options{SegmentSize: 1 << 20}})
	check(t, err)
	defer func() { check(t, s.Close()) }()
	expectFull := func(when string, want bool) {
		t.Helper()
		st, err := s.Status(t.Context())
		check(t, err)
		if st.Failed != "" || (st.Free == 0) != want || errors.Is(s.Unwritable(), errno) != want {
			t.Errorf("%v, %s: %d bytes free, failed: %q, unwritable: %v", errno, when, st.Free, st.Failed, s.Unwritable())
		}
	}
	time.Sleep(time.Second) // so that the disk is used after the self-test of its opening
	old := fs.ShardAddr{Stripe: 1}
	check(t, s.Put(t.Context(), old, fs.Owner{}, []byte("x")))
	time.Sleep(30 * time.Second) // for the flush of the index

	d.Add(disk.Fault{Op: disk.OpOpen, Err: errno})
	if writes {
		if err := s.Put(t.Context(), fs.ShardAddr{Stripe: 2}, fs.Owner{}, make([]byte, 1<<20)); !errors.Is(err, fs.KindNoSpace) {
			t.Errorf("the write returns %v", err)
		}
		expectFull("after a write", true)
	}
	time.Sleep(time.Minute)
	expectFull("a minute later", true)

	d.Heal()
	time.Sleep(10 * time.Second)
	expectFull("with room again", false)
	check(t, s.Get(t.Context(), old, 0, make([]byte, 1)))
}

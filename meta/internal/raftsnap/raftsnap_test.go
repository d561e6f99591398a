package raftsnap

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// writeFiles writes files durably into a directory. The directory's own name is not synced.
func writeFiles(d disk.FS, dir string, files map[string]string) error {
	if err := d.MkdirAll(dir); err != nil {
		return err
	}
	for name, content := range files {
		if err := disk.WriteFile(d, path.Join(dir, name), []byte(content)); err != nil {
			return err
		}
	}
	return nil
}

// readFiles returns the files in a directory.
func readFiles(t testing.TB, d disk.FS, dir string) map[string]string {
	t.Helper()
	list, err := d.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := make(map[string]string)
	for _, e := range list {
		b, err := disk.ReadFile(d, path.Join(dir, e.Name), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		files[e.Name] = string(b)
	}
	return files
}

// streamOf returns the stream of some files.
func streamOf(t testing.TB, files map[string]string, applied uint64) []byte {
	t.Helper()
	d := disk.NewMem()
	if err := writeFiles(d, "dir", files); err != nil {
		t.Fatal(err)
	}
	list, size, err := ListFiles(d, "dir")
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := WriteStream(&b, list, applied, Oldest); err != nil {
		t.Fatal(err)
	}
	if int64(b.Len()) != size {
		t.Fatalf("the stream has %d bytes, want %d", b.Len(), size)
	}
	return b.Bytes()
}

// powerCuts runs try on a disk that fails from its nth call on, for each n until try no longer
// fails, and simulates several power losses for each. After each loss it calls check, with whether
// try had succeeded.
func powerCuts(t *testing.T, before, try func(d disk.FS) error, check func(t *testing.T, d disk.FS, done bool)) {
	t.Helper()
	seed := uint64(1)
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for n, more := 1, true; more; n++ {
		for range 8 {
			mem := disk.NewMem()
			if err := before(mem); err != nil {
				t.Fatal(err)
			}
			mem.Crash(nil) // keep only what before has made durable
			faulty := disk.NewFaulty(mem)
			faulty.Add(disk.Fault{Nth: n, Err: syscall.EIO})
			err := try(faulty)
			mem.Crash(rng)
			t.Run(fmt.Sprint("call ", n), func(t *testing.T) { check(t, mem, err == nil) })
			if t.Failed() {
				return
			}
			more = faulty.Calls() >= n
		}
	}
}

// TestRestoreCrash cuts the power while a store is replaced. The next start must find either the
// old store or the new one, intact.
func TestRestoreCrash(t *testing.T) {
	older, newer := map[string]string{
		"MANIFEST": "1", "1.sst": "old", "2.sst": "older",
	}, map[string]string{"MANIFEST": "2", "1.sst": "new"}
	stream := streamOf(t, newer, 7)
	kept, replaced := 0, 0
	powerCuts(t, func(d disk.FS) error {
		return errors.Join(writeFiles(d, "state", older), d.SyncDir("."))
	}, func(d disk.FS) error {
		if _, err := ReadStream(bytes.NewReader(stream), d, "state.new"); err != nil {
			return err
		}
		return datadir.Replace(d, "state")
	}, func(t *testing.T, d disk.FS, done bool) {
		for range 2 { // a crash during recovery changes nothing
			if err := datadir.RecoverReplace(d, "state"); err != nil {
				t.Fatal(err)
			}
			switch got := readFiles(t, d, "state"); {
			case maps.Equal(got, newer):
				replaced++
			case !done && maps.Equal(got, older):
				kept++
			default:
				t.Fatalf("done %v: the state is %v", done, got)
			}
			if list, err := d.ReadDir("."); err != nil || len(list) != 1 {
				t.Fatalf("the directory has %v, %v", list, err)
			}
			d.(*disk.Mem).Crash(nil)
		}
	})
	if kept < 10 || replaced < 10 {
		t.Errorf("%d kept, %d replaced: too few cases were exercised", kept, replaced)
	}
}

// TestSnapshotCrash cuts the power while a snapshot is taken or received. The next start must find
// the previous snapshot, and the new one either intact or not at all.
func TestSnapshotCrash(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	files := func(index uint64) map[string]string {
		return map[string]string{"MANIFEST": fmt.Sprint(index), "1.sst": fmt.Sprint("content ", index)}
	}
	take := func(d disk.FS, index uint64, received bool) error {
		s, err := NewStore(d, "snapshots")
		if err != nil {
			return err
		}
		sink, err := s.Create(1, index, 1, raft.Configuration{}, 0, nil)
		if err != nil {
			return err
		}
		if !received {
			err = sink.(*Sink).Checkpoint(func(dir string) (uint64, error) {
				return index, errors.Join(writeFiles(d, dir, files(index)), d.SyncDir(path.Dir(dir)))
			})
		} else {
			for b := streamOf(t, files(index), index); len(b) > 0 && err == nil; b = b[min(len(b), 50):] {
				_, err = sink.Write(b[:min(len(b), 50)])
			}
		}
		if err != nil {
			return errors.Join(err, sink.Cancel())
		}
		return sink.Close()
	}
	for _, received := range []bool{false, true} {
		with, without := 0, 0
		powerCuts(t, func(d disk.FS) error {
			return errors.Join(take(d, 5, received), d.SyncDir("."))
		}, func(d disk.FS) error {
			return take(d, 9, received)
		}, func(t *testing.T, d disk.FS, done bool) {
			s, err := NewStore(d, "snapshots")
			if err != nil {
				t.Fatal(err)
			}
			list, err := s.List()
			if err != nil {
				t.Fatal(err)
			}
			switch {
			case len(list) == 2 && list[0].Index == 9 && list[1].Index == 5:
				with++
			case len(list) == 1 && list[0].Index == 5 && !done:
				without++
			default:
				t.Fatalf("done %v: the snapshots are %+v", done, list)
			}
			for _, m := range list {
				meta, r, err := s.Open(m.ID)
				if err != nil {
					t.Fatal(err)
				}
				b, err := io.ReadAll(r)
				if err = errors.Join(err, r.Close()); err != nil || int64(len(b)) != meta.Size {
					t.Fatalf("snapshot %d: %d bytes of %d, %v", m.Index, len(b), meta.Size, err)
				}
				scratch := disk.NewMem()
				applied, err := ReadStream(bytes.NewReader(b), scratch, "state")
				if err != nil || applied != m.Index || !maps.Equal(readFiles(t, scratch, "state"), files(m.Index)) {
					t.Fatalf("snapshot %d has applied %d, %v: %v", m.Index, applied, readFiles(t, scratch, "state"), err)
				}
			}
			if dirs, err := d.ReadDir("snapshots"); err != nil || len(dirs) != len(list) {
				t.Fatalf("the directory has %v, %v", dirs, err)
			}
		})
		if with < 5 || without < 10 {
			t.Errorf("received %v: %d with the new one, %d without: too few cases were exercised", received, with, without)
		}
	}
}

// TestStalledStreamIsReported checks that OnStall is called, both before and after the first write.
func TestStalledStreamIsReported(t *testing.T) {
	d, err := disk.MakeReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	s, err := NewStore(d, "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	stalled := make(chan bool, 10)
	s.OnStall, s.stallTimeout = func() { stalled <- true }, 10*time.Millisecond
	for _, begun := range []bool{false, true} {
		sink, err := s.Create(1, 5, 1, raft.Configuration{}, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		if begun {
			if _, err := sink.Write([]byte("WK")); err != nil {
				t.Fatal(err)
			}
		}
		<-stalled
		if err := sink.Cancel(); err != nil {
			t.Error(err)
		}
	}
}

// FuzzStream checks that unpacking arbitrary bytes writes nothing outside the target directory.
func FuzzStream(f *testing.F) {
	good := streamOf(f, map[string]string{"000001.sst": "table", "MANIFEST-1": ""}, 42)
	f.Add(good)
	f.Add(good[:30])
	f.Add(bytes.Replace(good, []byte("000001.sst"), []byte("../escaped"), 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		outer := disk.NewMem()
		applied, err := ReadStream(bytes.NewReader(b), outer, "state")
		if bytes.Equal(b, good) && (err != nil || applied != 42) {
			t.Fatalf("a good stream: %d, %v", applied, err)
		}
		list, err := outer.ReadDir(".")
		if err != nil || len(list) > 1 {
			t.Fatalf("it left %v, %v", list, err)
		}
	})
}

// TestOpenWhileReplaced opens a snapshot while another with the same ID replaces it, as happens
// when several members join at once. The stream must have all files.
func TestOpenWhileReplaced(t *testing.T) {
	d := disk.NewFaulty(disk.NewMem())
	s, err := NewStore(d, "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"a": "1", "b": "2", "c": "3"}
	take := func() {
		sink, err := s.Create(1, 7, 2, raft.Configuration{}, 1, nil)
		if err == nil {
			err = sink.(*Sink).Checkpoint(func(dir string) (uint64, error) { return 7, writeFiles(d, dir, files) })
		}
		if err := errors.Join(err, sink.Close()); err != nil {
			t.Fatal(err)
		}
	}
	take()
	var size int64
	opened := make(chan struct{})
	d.Add(disk.Fault{Op: disk.OpRemove, Path: "snapshots/*2/checkpoint/b", Count: 1, Hook: func() {
		go func() {
			defer close(opened)
			m, r, err := s.Open(snapshotID(7, 2))
			if err != nil {
				t.Error(err)
				return
			}
			size = m.Size
			r.Close()
		}()
		select {
		case <-opened:
		case <-time.After(100 * time.Millisecond): // Open waits, as it should
		}
	}})
	take()
	<-opened
	if want := len(streamOf(t, files, 7)); size != int64(want) {
		t.Errorf("the stream has %d bytes, want %d", size, want)
	}
}

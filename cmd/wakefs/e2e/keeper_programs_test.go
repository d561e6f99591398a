package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// A survivor is a program that notices if a request is lost, fails, or takes effect twice. It
// works in dir, and repeats its round while more returns true.
type survivor struct {
	t      *testing.T
	dir    string
	random *rand.Rand
	stop   *atomic.Bool
	rest   time.Duration // between rounds
	rounds atomic.Int64
}

var survivors = map[string]func(*survivor){
	"appends": (*survivor).appends, "overwrites": (*survivor).overwrites, "names": (*survivor).names,
	"locks": (*survivor).locks, "waiters": (*survivor).waiters, "deleted": (*survivor).deleted,
	"mapping": (*survivor).mapping, "attributes": (*survivor).attributes,
}

func (s *survivor) more() bool {
	s.rounds.Add(1)
	time.Sleep(s.rest)
	return !s.stop.Load() && !s.t.Failed()
}

func (s *survivor) must(err error) {
	s.t.Helper()
	if err != nil && !s.t.Failed() {
		s.t.Errorf("%s, round %d: %v", s.dir, s.rounds.Load(), err)
	}
}

func (s *survivor) wrote(_ int, err error) {
	s.t.Helper()
	s.must(err)
}

func (s *survivor) check(ok bool, format string, args ...any) {
	s.t.Helper()
	if !ok {
		s.must(fmt.Errorf(format, args...))
	}
}

func (s *survivor) path(name string) string { return filepath.Join(s.dir, name) }

func (s *survivor) open(name string, flags int) *os.File {
	s.t.Helper()
	f, err := os.OpenFile(s.path(name), os.O_RDWR|os.O_CREATE|flags, 0o600)
	s.must(err)
	return f
}

func (s *survivor) holds(f *os.File, want []byte) {
	s.t.Helper()
	got := make([]byte, len(want)+1)
	n, err := f.ReadAt(got, 0)
	s.check(err == io.EOF && bytes.Equal(got[:n], want), "%d bytes differ from the %d written: %v", n, len(want), err)
}

// data returns random bytes, mostly few.
func (s *survivor) data() []byte {
	b := make([]byte, 1+s.random.IntN(1<<s.random.IntN(22)))
	seed := [32]byte{byte(s.random.Int()), byte(s.random.Int())}
	s.wrote(rand.NewChaCha8(seed).Read(b))
	return b
}

func (s *survivor) appends() {
	f := s.open("log", os.O_APPEND)
	var want []byte
	for s.more() {
		data := s.data()
		s.wrote(f.Write(data))
		want = append(want, data...)
		if s.random.IntN(30) == 0 {
			s.must(f.Sync())
		}
		if len(want) > 10<<20 {
			s.holds(f, want)
			s.must(f.Truncate(0))
			want = want[:0]
		}
		time.Sleep(time.Duration(len(data)) * time.Second / (5 << 20)) // spares the disk
	}
	s.must(f.Sync())
	s.holds(f, want)
	s.must(f.Close())
}

func (s *survivor) overwrites() {
	const size = 64 << 10
	f, want := s.open("file", 0), make([]byte, size)
	s.must(f.Truncate(size))
	for s.more() {
		at, n := s.random.IntN(size/2), 1+s.random.IntN(size/8)
		switch s.random.IntN(40) {
		case 0:
			s.must(errors.Join(f.Truncate(int64(at)), f.Truncate(size)))
			clear(want[at:])
		case 1:
			s.must(unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, int64(at), int64(n)))
			clear(want[at : at+n])
		case 2:
			copied, err := unix.CopyFileRange(int(f.Fd()), new(int64(at)), int(f.Fd()), new(int64(size-n)), n, 0)
			s.check(copied == n, "copied %d of %d bytes: %v", copied, n, err)
			copy(want[size-n:], want[at:])
		default:
			copy(want[at:], bytes.Repeat([]byte{byte(s.random.Int())}, n))
			s.wrote(f.WriteAt(want[at:at+n], int64(at)))
		}
		s.holds(f, want)
	}
	s.must(f.Close())
}

// names makes only changes that fail, or undo themselves, if they are repeated.
func (s *survivor) names() {
	s.must(errors.Join(os.Symlink("0", s.path("a")), os.Symlink("1", s.path("b"))))
	listing, err := os.Open(s.dir)
	s.must(err)
	for i := 1; s.more(); i++ {
		s.must(unix.Renameat2(int(listing.Fd()), "a", int(listing.Fd()), "b", unix.RENAME_EXCHANGE))
		s.must(os.Mkdir(s.path("new"), 0o755))
		s.must(s.open("new/file", os.O_EXCL).Close())
		s.must(os.Rename(s.path("new"), s.path("old")))
		s.must(os.Link(s.path("old/file"), s.path("link")))
		s.must(unix.Setxattr(s.path("link"), "user.x", []byte("x"), unix.XATTR_CREATE))
		s.must(unix.Removexattr(s.path("link"), "user.x"))
		s.must(errors.Join(unix.Unlink(s.path("link")), unix.Unlink(s.path("old/file")), unix.Rmdir(s.path("old"))))
		_, err := listing.Seek(0, io.SeekStart)
		s.must(err)
		names, err := listing.Readdirnames(-1)
		s.check(len(names) == 2, "the directory has %q: %v", names, err)
		target, err := os.Readlink(s.path("a"))
		s.check(target == strconv.Itoa(i%2), "after %d exchanges, a is %q: %v", i, target, err)
	}
	s.must(listing.Close())
}

func (s *survivor) locks() {
	lock := func(f *os.File, typ int16, start, length int64) error {
		return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: typ, Start: start, Len: length})
	}
	holder := s.open("file", 0)
	s.must(errors.Join(lock(holder, unix.F_WRLCK, 0, 100), lock(holder, unix.F_UNLCK, 10, 10)))
	for s.more() {
		other := s.open("file", 0)
		s.must(lock(other, unix.F_WRLCK, 10, 10))
		s.must(lock(holder, unix.F_RDLCK, 50, 1))
		s.must(lock(other, unix.F_RDLCK, 50, 1))
		s.must(lock(other, unix.F_UNLCK, 0, 0))
		s.must(lock(holder, unix.F_WRLCK, 50, 1))
		for _, at := range []int64{9, 20, 50} {
			err := lock(other, unix.F_RDLCK, at, 1)
			s.check(err == unix.EAGAIN, "locking byte %d, which is locked: %v", at, err)
		}
		s.must(other.Close())
	}
	s.must(holder.Close())
}

// waiters always has a request that waits for a lock, which a close releases.
func (s *survivor) waiters() {
	flock := func(f *os.File) (err error) {
		for err = unix.EINTR; err == unix.EINTR; {
			err = unix.Flock(int(f.Fd()), unix.LOCK_EX)
		}
		return err
	}
	holder := s.open("file", 0)
	s.must(flock(holder))
	for s.more() {
		next, granted := s.open("file", 0), make(chan error, 1)
		go func() { granted <- flock(next) }()
		time.Sleep(100 * time.Millisecond)
		s.check(len(granted) == 0, "a lock was granted twice")
		s.must(errors.Join(holder.Close(), <-granted))
		holder = next
	}
	s.must(holder.Close())
}

func (s *survivor) deleted() {
	old := s.open("old", 0)
	s.wrote(old.WriteString("old"))
	s.must(errors.Join(old.Sync(), os.Remove(s.path("old"))))
	for s.more() {
		unnamed, err := os.OpenFile(s.dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
		s.must(err)
		s.wrote(unnamed.WriteString("new"))
		s.must(unnamed.Sync())
		s.holds(unnamed, []byte("new"))
		s.holds(old, []byte("old"))
		s.must(unnamed.Close())
	}
	s.must(old.Close())
}

func (s *survivor) mapping() {
	f := s.open("file", 0)
	s.must(f.Truncate(4096))
	page, err := unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	s.must(err)
	for s.more() {
		s.wrote(unix.Getrandom(page[:256], 0)) // a fault in Go code would stall the garbage collector
		want := slices.Clone(page)
		s.must(unix.Msync(page, unix.MS_SYNC))
		s.holds(f, want)
	}
	s.must(errors.Join(unix.Munmap(page), f.Close()))
}

// attributes creates files as tar does, so that their attributes are deferred.
func (s *survivor) attributes() {
	for i := int64(1); s.more(); i++ {
		f := s.open("file", os.O_EXCL)
		s.wrote(f.WriteString("content"))
		s.must(os.Chtimes(s.path("file"), time.Unix(i, 0), time.Unix(i, 0)))
		s.must(errors.Join(f.Chmod(0o640), f.Close()))
		var st unix.Statx_t
		s.must(unix.Statx(unix.AT_FDCWD, s.path("file"), unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, &st))
		s.check(st.Mode&0o777 == 0o640 && st.Mtime.Sec == i && st.Size == 7, "the file has %+v", st)
		s.must(os.Remove(s.path("file")))
	}
}

// volume makes a folder on the mount, and returns a path to it. As root, that path leads through a
// bind mount, as a container's does.
func (k *keptNode) volume(name string) string {
	k.must(os.Mkdir(k.path(name), 0o755))
	if os.Geteuid() != 0 {
		return k.path(name)
	}

	bind := filepath.Join(k.dir, "bind")
	k.must(os.Mkdir(bind, 0o755))
	k.must(unix.Mount(k.path(name), bind, "", unix.MS_BIND, ""))
	k.t.Cleanup(func() { k.must(unix.Unmount(bind, unix.MNT_DETACH)) })
	return bind
}

// surviveKills runs the survivors in a volume of each node, until the nodes have been
// killed so many times. Between two signals, each survivor completes a round.
func surviveKills(t *testing.T, kills int, nodes ...*keptNode) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var all []*survivor
	var running sync.WaitGroup
	var stop atomic.Bool
	defer func() {
		stop.Store(true)
		for _, k := range nodes {
			if t.Failed() { // the programs may be waiting
				k.end()
			}
		}
		running.Wait()
	}()
	for i, k := range nodes {
		volume := k.volume(fmt.Sprint("volume", i))
		for _, name := range slices.Sorted(maps.Keys(survivors)) {
			s := &survivor{t: t, dir: filepath.Join(volume, name), stop: &stop, random: rand.New(rand.NewPCG(random.Uint64(), 0))}
			// The programs on the other nodes leave some CPU to one that starts.
			s.rest = time.Millisecond + time.Duration(len(nodes)-1)*40*time.Millisecond
			k.must(os.Mkdir(s.dir, 0o755))
			all = append(all, s)
			running.Go(func() { survivors[name](s) })
		}
	}
	for i := 0; ; i++ {
		awaitRounds(t, all)
		done := 0
		for _, k := range nodes {
			done += k.kills()
		}
		if done >= kills || t.Failed() {
			t.Logf("%d kills", done)
			return
		}
		signal := syscall.SIGKILL
		if i%5 == 1 {
			signal = syscall.SIGTERM
		}
		nodes[i%len(nodes)].restart(signal)
	}
}

func awaitRounds(t *testing.T, all []*survivor) {
	var before []int64
	for _, s := range all {
		before = append(before, s.rounds.Load())
	}
	for i, s := range all {
		testkit.Until(t, s.dir+" goes on", func() bool { return s.rounds.Load() > before[i]+1 || t.Failed() })
	}
}

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMountsCoherent is a model test through real kernels. Programs of several users on three
// mounts take turns under file locks. Each does random operations, by name and through descriptors
// that stay open, on its mount and on one local directory, and the results must be equal. Meanwhile
// other programs read and touch the same files without a lock, and connections are cut.
//
// WAKEFS_MODEL_TURNS is the number of turns of each program. The seed fixes what each program does,
// not how they interleave.
func TestMountsCoherent(t *testing.T) {
	testkit.NeedRoot(t) // acts as several users
	turns := 60
	if s := os.Getenv("WAKEFS_MODEL_TURNS"); s != "" {
		var err error
		if turns, err = strconv.Atoi(s); err != nil {
			t.Fatalf("WAKEFS_MODEL_TURNS: %v", err)
		}
	}
	seed := testkit.Seed(t)
	n := startNode(t)
	relays := []*relay{startRelay(t, n), startRelay(t, n)}
	mounts := []*testNode{n, n.mountAt(relays[0].dir), n.mountAt(relays[1].dir)}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	m := &coherenceModel{t: t, stop: stop, disk: openToAll(t, t.TempDir()), relays: relays}
	m.prepare(m.disk)
	m.prepare(n.mnt)

	var programs, bystanders sync.WaitGroup
	for i, mount := range mounts {
		root := openToAll(t, mount.mnt)
		for k, uid := range []int{0, 1000 + i%2} {
			p := &modelProgram{model: m, root: root, name: fmt.Sprintf("user %d on mount %d", uid, i)}
			p.rand = rand.New(rand.NewPCG(seed, uint64(2*i+k)))
			programs.Go(func() { asUser(t, uid, func() { p.run(ctx, turns) }) })
		}
		bystanders.Go(func() { m.disturb(ctx, root, rand.New(rand.NewPCG(seed, uint64(100+i)))) })
	}
	programs.Wait()
	stop()
	bystanders.Wait()
	for _, mount := range slices.Backward(mounts) {
		for i := range m.areas {
			for _, name := range append(modelNames(), "journal") {
				path := fmt.Sprintf("/%d/%s", i, name)
				if got, want := readOutcome(mount.mnt+path), readOutcome(m.disk+path); got != want && !t.Failed() {
					t.Errorf("in the end %s is %s, on the disk %s", mount.mnt+path, got, want)
				}
			}
		}
		mount.stop()
	}
}

// openToAll lets all users reach a directory that lies in a private one.
func openToAll(t *testing.T, dir string) string {
	t.Helper()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// asUser calls f with a user's rights to files. The goroutine's thread ends with it.
func asUser(t *testing.T, uid int, f func()) {
	runtime.LockOSThread()
	if err := errors.Join(unix.Setfsgid(uid), unix.Setfsuid(uid)); err != nil {
		t.Error(err)
		return
	}
	f()
}

type coherenceModel struct {
	t      *testing.T
	stop   func()
	disk   string
	relays []*relay
	areas  [2]modelArea
}

// modelArea is a directory whose files are guarded by a lock on its journal.
type modelArea struct {
	holders atomic.Int32

	mu      sync.Mutex // for the race detector, which does not know of file locks
	history []string
}

func modelNames() []string { return []string{"a", "b", "c"} }

func (m *coherenceModel) prepare(root string) {
	for i := range m.areas {
		dir := fmt.Sprintf("%s/%d", root, i)
		err := errors.Join(os.Mkdir(dir, 0o777), os.Chmod(dir, 0o777))
		for _, name := range append(modelNames(), "journal") {
			err = errors.Join(err, os.WriteFile(dir+"/"+name, []byte(name), 0o666), os.Chmod(dir+"/"+name, 0o666))
		}
		if err != nil {
			m.t.Fatal(err)
		}
	}
}

// disturb keeps requests and invalidations in flight without changing anything that is compared.
func (m *coherenceModel) disturb(ctx context.Context, root string, r *rand.Rand) {
	for names := append(modelNames(), "journal"); ctx.Err() == nil; {
		path := fmt.Sprintf("%s/%d/%s", root, r.IntN(len(m.areas)), names[r.IntN(len(names))])
		var err error
		switch r.IntN(8) {
		case 0:
			err = unix.UtimesNano(path, []unix.Timespec{{Sec: r.Int64N(1e9)}, {Nsec: unix.UTIME_OMIT}})
		case 1:
			_, err = os.ReadFile(path)
		default:
			_, err = os.Stat(path)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			m.t.Errorf("a program without a lock: %v", err)
			m.stop()
		}
		time.Sleep(time.Duration(r.IntN(2000)) * time.Microsecond)
	}
}

// modelProgram is one user's program on one mount.
type modelProgram struct {
	model      *coherenceModel
	root, name string
	rand       *rand.Rand
}

// modelSide is a program's view of an area, on the mount or on the disk.
type modelSide struct {
	dir     string
	journal int
	fds     [3]int // -1: closed
}

func (s *modelSide) close(slot int) (err error) {
	if s.fds[slot] >= 0 {
		err = unix.Close(s.fds[slot])
	}
	s.fds[slot] = -1
	return err
}

func (p *modelProgram) run(ctx context.Context, turns int) {
	m := p.model
	var sides [len(m.areas)][2]*modelSide
	for i := range sides {
		for k, root := range []string{p.root, m.disk} {
			s := &modelSide{dir: fmt.Sprintf("%s/%d/", root, i), fds: [3]int{-1, -1, -1}}
			var err error
			if s.journal, err = unix.Open(s.dir+"journal", unix.O_RDWR|unix.O_CLOEXEC, 0); err != nil {
				m.t.Errorf("%s: open %sjournal: %v", p.name, s.dir, err)
				return
			}
			sides[i][k] = s
			defer func() {
				if err := errors.Join(s.close(0), s.close(1), s.close(2), unix.Close(s.journal)); err != nil {
					m.t.Errorf("%s: close: %v", p.name, err)
				}
			}()
		}
	}
	for turn := 0; turn < turns && ctx.Err() == nil; turn++ {
		if p.rand.IntN(60) == 0 {
			m.relays[p.rand.IntN(len(m.relays))].cut(p.rand.IntN(3) > 0)
		}
		i := p.rand.IntN(len(sides))
		if err := p.turn(ctx, i, sides[i][0], sides[i][1]); err != nil {
			m.t.Errorf("%s, turn %d, area %d: %v", p.name, turn, i, err)
			m.stop()
		}
	}
}

// lockJournal uses flock in one area and record locks in the other.
func lockJournal(area, fd int, lock bool) error {
	for {
		how, typ := unix.LOCK_UN, int16(unix.F_UNLCK)
		if lock {
			how, typ = unix.LOCK_EX, unix.F_WRLCK
		}
		var err error
		if area%2 == 0 {
			err = unix.Flock(fd, how)
		} else {
			err = unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLKW, &unix.Flock_t{Type: typ})
		}
		if err != unix.EINTR {
			return err
		}
	}
}

// turn does some steps under an area's lock.
func (p *modelProgram) turn(ctx context.Context, i int, mount, disk *modelSide) (err error) {
	if err := lockJournal(i, mount.journal, true); err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	defer func() { err = errors.Join(err, lockJournal(i, mount.journal, false)) }()
	area := &p.model.areas[i]
	defer area.holders.Add(-1)
	if area.holders.Add(1) != 1 {
		return errors.New("two programs hold the lock")
	}
	area.mu.Lock()
	defer area.mu.Unlock()
	for k := 1 + p.rand.IntN(5); k > 0 && ctx.Err() == nil; k-- {
		name, do := modelStep(p.rand)
		got, want := do(mount), do(disk)
		area.history = append(area.history[max(0, len(area.history)-30):], fmt.Sprintf("%s: %s: %s", p.name, name, got))
		if got != want {
			p.model.stop()
			return fmt.Errorf("%s: %s, on the disk %s; the last steps:\n%s",
				name, got, want, strings.Join(area.history, "\n"))
		}
	}
	return nil
}

func outcome(v any, err error) string {
	if err != nil {
		return errnoOf(err).Error()
	}
	if b, ok := v.([]byte); ok {
		return fmt.Sprintf("%d bytes with CRC %08x", len(b), crc32.ChecksumIEEE(b))
	}
	return fmt.Sprint(v)
}

func readOutcome(path string) string { return outcome(os.ReadFile(path)) }

func statOutcome(st *unix.Stat_t, err error) string {
	return outcome(fmt.Sprintf("%o of %d:%d, %d names, %d bytes", st.Mode, st.Uid, st.Gid, st.Nlink, st.Size), err)
}

// refreshOwner comes before calls that the kernel refuses by its cached owner without asking the
// mount. docs/reference/RARE-CASES.md describes that.
func refreshOwner(path string) error { return unix.Stat(path, new(unix.Stat_t)) }

// modelStep returns a random operation, which describes its result. Writes are synced, except those
// to the journal: its lock has to publish them.
func modelStep(r *rand.Rand) (name string, do func(*modelSide) string) {
	names := modelNames()
	a, b, slot := names[r.IntN(len(names))], names[r.IntN(len(names))], r.IntN(3)
	data := []byte(strings.Repeat(string(rune('a'+r.IntN(26))), []int{1, 100, 5000, 20000}[r.IntN(4)]))
	off := r.Int64N(10000)
	on := func(what string) string { return fmt.Sprintf("%s of descriptor %d", what, slot) }
	switch r.IntN(22) {
	case 0:
		return "append to the journal with RWF_APPEND", func(s *modelSide) string {
			_, err := unix.Pwritev2(s.journal, [][]byte{data[:min(len(data), 100)]}, -1, unix.RWF_APPEND)
			end, unknown := unix.Seek(s.journal, 0, io.SeekCurrent)
			return outcome(end, errors.Join(err, unknown))
		}
	case 1, 2:
		return "append to the journal", func(s *modelSide) string {
			end, err := unix.Seek(s.journal, 0, io.SeekEnd)
			if err == nil {
				_, err = unix.Write(s.journal, data[:min(len(data), 100)])
			}
			return outcome(end, err)
		}
	case 3, 4, 5:
		flags := []int{unix.O_RDONLY, unix.O_RDONLY, unix.O_RDWR, unix.O_RDWR | unix.O_CREAT,
			unix.O_RDWR | unix.O_CREAT | unix.O_EXCL, unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC,
			unix.O_WRONLY | unix.O_APPEND}[r.IntN(7)]
		return on(fmt.Sprintf("open %s (%#o)", a, flags)), func(s *modelSide) string {
			err := s.close(slot)
			if err == nil {
				s.fds[slot], err = unix.Open(s.dir+a, flags|unix.O_CLOEXEC, 0o644)
			}
			return outcome("ok", err)
		}
	case 6, 7:
		return on(fmt.Sprintf("write %d at %d", len(data), off)), func(s *modelSide) string {
			n, err := unix.Pwrite(s.fds[slot], data, off)
			return outcome(n, errors.Join(err, unix.Fsync(s.fds[slot])))
		}
	case 8, 9:
		return on("write that keeps size and mtime"), func(s *modelSide) string {
			var st unix.Stat_t
			if err := unix.Fstat(s.fds[slot], &st); err != nil {
				return outcome(nil, err)
			}
			n, err := unix.Pwrite(s.fds[slot], data[:min(int64(len(data)), st.Size)], 0)
			times := []unix.Timespec{{Nsec: unix.UTIME_OMIT}, st.Mtim}
			restored := unix.UtimesNano(fmt.Sprintf("/proc/thread-self/fd/%d", s.fds[slot]), times)
			return outcome(n, errors.Join(err, restored, unix.Fsync(s.fds[slot])))
		}
	case 10, 11, 12:
		return on("read"), func(s *modelSide) string {
			buf := make([]byte, 256<<10)
			n, err := unix.Pread(s.fds[slot], buf, 0)
			return outcome(buf[:max(n, 0)], err)
		}
	case 13:
		return on("seek to the end"), func(s *modelSide) string { return outcome(unix.Seek(s.fds[slot], 0, io.SeekEnd)) }
	case 14:
		return on(fmt.Sprint("truncation to ", off)), func(s *modelSide) string {
			return outcome("ok", unix.Ftruncate(s.fds[slot], off))
		}
	case 15:
		return "stat " + a, func(s *modelSide) string {
			var st unix.Stat_t
			return statOutcome(&st, unix.Stat(s.dir+a, &st))
		}
	case 16, 17:
		return "cat " + a, func(s *modelSide) string { return readOutcome(s.dir + a) }
	case 18:
		mode := []uint32{0o600, 0o644, 0o666, 0o666}[r.IntN(4)]
		return fmt.Sprintf("chmod %o %s", mode, a), func(s *modelSide) string {
			return outcome("ok", cmp.Or(refreshOwner(s.dir+a), unix.Chmod(s.dir+a, mode)))
		}
	case 19:
		uid := 1000 + r.IntN(2)
		return fmt.Sprintf("chown %d %s", uid, a), func(s *modelSide) string {
			return outcome("ok", cmp.Or(refreshOwner(s.dir+a), unix.Chown(s.dir+a, uid, uid)))
		}
	}
	switch r.IntN(8) {
	case 0:
		return "rm " + a, func(s *modelSide) string { return outcome("ok", unix.Unlink(s.dir+a)) }
	case 1:
		return "mv " + a + " " + b, func(s *modelSide) string { return outcome("ok", unix.Rename(s.dir+a, s.dir+b)) }
	case 2, 3:
		return "ln " + a + " " + b, func(s *modelSide) string {
			return outcome("ok", cmp.Or(refreshOwner(s.dir+a), unix.Link(s.dir+a, s.dir+b)))
		}
	case 4:
		return "ls", func(s *modelSide) string { return outcome(os.ReadDir(s.dir)) }
	}
	return on("fstat"), func(s *modelSide) string {
		var st unix.Stat_t
		return statOutcome(&st, unix.Fstat(s.fds[slot], &st))
	}
}

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// asyncFile is a file with O_DIRECT, which is read and written as libaio does it.
type asyncFile struct {
	*os.File
	t       *testing.T
	context uintptr
	buf     []byte // aligned to a page
}

// The commands of io_submit(2).
const (
	asyncRead  = 0
	asyncWrite = 1
)

func openAsync(t *testing.T, path string, flags int) *asyncFile {
	file, err := os.OpenFile(path, flags|unix.O_DIRECT, 0o644)
	succeed(t, err)
	f := &asyncFile{File: file, t: t}
	f.buf, err = unix.Mmap(-1, 0, 8<<20, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	succeed(t, err)
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&f.context)), 0); errno != 0 {
		t.Fatal(errno)
	}
	t.Cleanup(func() {
		_, _, _ = unix.Syscall(unix.SYS_IO_DESTROY, f.context, 0, 0)
		_ = f.Close() // the test may have closed it
		succeed(t, unix.Munmap(f.buf))
	})
	return f
}

// transfer reads or writes the start of buf, and returns the number of bytes or a negative errno.
func (f *asyncFile) transfer(command uint16, size int, off int64) int64 {
	type iocb struct {
		_         [2]uint64
		command   uint16
		_         int16
		fd        uint32
		buf, size uint64
		off       int64
		_         [2]uint64
	}
	request := &iocb{
		command: command, fd: uint32(f.Fd()), buf: uint64(uintptr(unsafe.Pointer(&f.buf[0]))), size: uint64(size), off: off,
	}
	if _, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, f.context, 1, uintptr(unsafe.Pointer(&request))); errno != 0 {
		return -int64(errno)
	}

	var event struct{ _, _, result, _ int64 }
	for {
		_, _, errno := unix.Syscall6(unix.SYS_IO_GETEVENTS, f.context, 1, 1, uintptr(unsafe.Pointer(&event)), 0, 0)
		if errno == 0 {
			return event.result
		}
		if errno != unix.EINTR {
			f.t.Fatal(errno)
		}
	}
}

// TestDirectAndLargeIO covers the reads and writes that the kernel splits, answers or undoes by
// itself.
func TestDirectAndLargeIO(t *testing.T) {
	n := startNode(t)
	other := n.mount()
	t.Run("appends keep their order", func(t *testing.T) { appendAsynchronously(t, n) })
	t.Run("reads find another mount's append", func(t *testing.T) { followAsynchronously(t, n, other) })
	t.Run("a refused write truncates nothing", func(t *testing.T) { refuseAsynchronousWrite(t, n, other) })
	t.Run("large records stay whole", func(t *testing.T) { appendLargeRecords(t, n, other) })
	t.Run("fio", func(t *testing.T) {
		needPrograms(t, "fio")
		n.script(`fio --name=verify --filename=%s --size=12m --ioengine=libaio --direct=1 --iodepth=16 \
			--rw=randwrite --bssplit=4k/50:64k/45:2m/5 --verify=crc32c --verify_fatal=1`, other.path("fio"))
	})
}

func appendAsynchronously(t *testing.T, n *testNode) {
	f := openAsync(t, n.path("recording"), os.O_WRONLY|os.O_CREATE|os.O_APPEND)
	var want []byte
	for range 6 {
		for off := 0; off < len(f.buf); off += 1 << 20 {
			copy(f.buf[off:], fmt.Sprintf("at %10d", len(want)+off))
		}
		if written := f.transfer(asyncWrite, len(f.buf), 0); written != int64(len(f.buf)) {
			t.Fatalf("the append returns %d", written)
		}
		want = append(want, f.buf...)
	}
	succeed(t, f.Close())
	if got, err := os.ReadFile(f.Name()); !bytes.Equal(got, want) {
		t.Errorf("the file has other content, of %d bytes: %v", len(got), err)
	}
}

func appendTo(path string, content []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}

func followAsynchronously(t *testing.T, writing, reading *testNode) {
	const block = 4096
	succeed(t, appendTo(writing.path("table"), nil))
	f := openAsync(t, reading.path("table"), os.O_RDONLY)
	for i, letter := range []byte("abc") {
		want := bytes.Repeat([]byte{letter}, block)
		succeed(t, appendTo(writing.path("table"), want))
		var read int64
		testkit.Until(t, "the read finds the append", func() bool {
			read = f.transfer(asyncRead, block, int64(i*block))
			return read != 0
		})
		if read != block || !bytes.Equal(f.buf[:block], want) {
			t.Fatalf("the read returns %d: %.10q", read, f.buf)
		}
	}
}

func refuseAsynchronousWrite(t *testing.T, n, other *testNode) {
	const own, others, tooLarge = 4096, 100 << 10, 1 << 20
	succeed(t, os.Mkdir(n.path("limited"), 0o755))
	n.ok("quota", "add", n.path("limited"), "512KiB")
	runtime.LockOSThread() // as in a program that truncates after an error
	defer runtime.UnlockOSThread()
	for name, flags := range map[string]int{"limited/appended": os.O_APPEND, "limited/positioned": 0} {
		expectSize := func(when string, want int64) {
			t.Helper()
			info, err := os.Stat(n.path(name))
			succeed(t, err)
			if info.Size() != want {
				t.Errorf("%s has %d bytes %s, want %d", name, info.Size(), when, want)
			}
		}
		f := openAsync(t, other.path(name), os.O_WRONLY|os.O_CREATE|flags)
		refuse := func() {
			t.Helper()
			if result := f.transfer(asyncWrite, tooLarge, own+others); result != -int64(unix.EDQUOT) {
				t.Fatalf("a write beyond the quota returns %d", result)
			}
		}
		_, err := f.Write(f.buf[:own])
		succeed(t, errors.Join(err, f.Sync(), appendTo(n.path(name), make([]byte, others))))
		refuse()
		expectSize("after a refused write", own+others)

		if _, err := f.Write(f.buf[:tooLarge]); !errors.Is(err, unix.EDQUOT) {
			t.Fatalf("a synchronous write beyond the quota: %v", err)
		}
		succeed(t, f.Truncate(own))
		expectSize("after the program's own truncation", own)
	}
}

// appendLargeRecords appends lines that take three requests, while programs on both mounts append
// short ones and close the file.
func appendLargeRecords(t *testing.T, n, other *testNode) {
	const records = 12
	long, short := append(bytes.Repeat([]byte("a"), 2<<20), '\n'), []byte("b\n")
	var done atomic.Bool
	var bystanders sync.WaitGroup
	for _, m := range []*testNode{n, other} {
		bystanders.Go(func() {
			for !done.Load() {
				if err := appendTo(m.path("log"), short); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	var err error
	for range records {
		err = errors.Join(err, appendTo(other.path("log"), long))
	}
	done.Store(true)
	bystanders.Wait()
	succeed(t, err)

	log, err := os.ReadFile(n.path("log"))
	succeed(t, err)
	whole := 0
	for line := range bytes.Lines(log) {
		if bytes.Equal(line, long) {
			whole++
		}
	}
	if whole != records {
		t.Errorf("%d of %d records are whole", whole, records)
	}
}

// TestCtimeIsFinalAtClose looks at a file while it is written. What stat reports after the close
// must be what is stored.
func TestCtimeIsFinalAtClose(t *testing.T) {
	n := startNode(t)
	other := n.mount()
	f, err := os.Create(other.path("file"))
	succeed(t, err)
	_, err = f.Write(make([]byte, 30000))
	succeed(t, err)
	var open, closed, stored unix.Stat_t
	succeed(t, errors.Join(unix.Fstat(int(f.Fd()), &open), f.Close(), unix.Stat(f.Name(), &closed)))
	succeed(t, unix.Stat(n.path("file"), &stored))
	if closed.Ctim != stored.Ctim {
		t.Errorf("the ctime is %v after the close, and %v on another mount", closed.Ctim, stored.Ctim)
	}
}

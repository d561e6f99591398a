package e2e

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// sizeUsers are the system calls that rely on the kernel's size of a file without asking for it.
// Each returns the size that it has found.
func sizeUsers(copyTo *os.File) map[string]func(fd int) (int64, error) {
	appendByte := func(fd, flags int) (int64, error) {
		if _, err := unix.Pwritev2(fd, [][]byte{[]byte("m")}, -1, flags); err != nil {
			return 0, err
		}
		end, err := unix.Seek(fd, 0, io.SeekCurrent)
		return end - 1, err
	}
	return map[string]func(int) (int64, error){
		"sendfile": func(fd int) (int64, error) {
			n, err := unix.Sendfile(int(copyTo.Fd()), fd, new(int64), 1<<20)
			return int64(n), err
		},
		"copy_file_range": func(fd int) (int64, error) {
			n, err := unix.CopyFileRange(fd, new(int64), int(copyTo.Fd()), new(int64), 1<<20, 0)
			return int64(n), err
		},
		"RWF_APPEND": func(fd int) (int64, error) { return appendByte(fd, unix.RWF_APPEND) },
		"O_APPEND":   func(fd int) (int64, error) { return appendByte(fd, 0) },
	}
}

// TestLockRenewsSize extends files on one mount. A lock must be enough for a program on another to
// find the new end. That mount has a keeper, which sends its notifications, and the first has none.
func TestLockRenewsSize(t *testing.T) {
	k := newNode(t).keep()
	other := k.mount()
	modes := map[string]int{"RWF_APPEND": os.O_WRONLY, "O_APPEND": os.O_WRONLY | os.O_APPEND}
	for _, pair := range [][2]*testNode{{k.testNode, other}, {other, k.testNode}} {
		m, writer := pair[0], pair[1]
		copyTo, err := os.Create(m.path("copy"))
		succeed(t, err)
		for name, findSize := range sizeUsers(copyTo) {
			want := "first"
			writer.write(name, want)
			f, err := os.OpenFile(m.path(name), modes[name], 0)
			succeed(t, err)
			w, err := os.OpenFile(writer.path(name), os.O_WRONLY, 0)
			succeed(t, err)
			for _, size := range []int{100, 4096, 6000, 8193, 20000} {
				if size == 6000 {
					want += strings.Repeat("\x00", size-len(want))
					succeed(t, w.Truncate(int64(size)))
				} else {
					more := strings.Repeat("w", size-len(want))
					_, err := w.WriteAt([]byte(more), int64(len(want)))
					succeed(t, errors.Join(err, w.Sync()))
					want += more
				}
				succeed(t, unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB))
				if found, err := findSize(int(f.Fd())); found != int64(size) || err != nil {
					t.Errorf("%s finds %d bytes of %d: %v", name, found, size, err)
				}
				succeed(t, unix.Flock(int(f.Fd()), unix.LOCK_UN))
				if modes[name] != os.O_RDONLY {
					want += "m"
				}
			}
			succeed(t, errors.Join(f.Close(), w.Close()))
			if got, err := os.ReadFile(m.path(name)); string(got) != want {
				t.Errorf("after %s the file has other content, of %d bytes: %v", name, len(got), err)
			}
		}
		succeed(t, copyTo.Close())
	}

	// The last byte has a change that only a mapping knows of.
	files := openOnBoth(t, "mapped", 1, k.testNode, other)
	succeed(t, files[1].Truncate(10))
	_, err := files[0].Stat()
	succeed(t, err)
	page, err := unix.Mmap(int(files[0].Fd()), 0, 10, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	succeed(t, err)
	defer unix.Munmap(page)
	page[9] = 'm'
	succeed(t, unix.Flock(int(files[0].Fd()), unix.LOCK_EX|unix.LOCK_NB))
	if page[9] != 'm' {
		t.Error("the lock has undone a write through a mapping")
	}

	// The other mount is gone by the time of the lock.
	succeed(t, errors.Join(files[1].Truncate(20), files[1].Close()))
	other.stop()
	succeed(t, unix.Flock(int(files[0].Fd()), unix.LOCK_EX|unix.LOCK_NB))
	if found, err := sizeUsers(nil)["RWF_APPEND"](int(files[0].Fd())); found != 20 || err != nil {
		t.Errorf("RWF_APPEND finds %d bytes of 20: %v", found, err)
	}
}

package device

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// anyFS has a file for every name, whose size is the length of the name. The size of an extended
// attribute is the number in its name.
type anyFS struct {
	gofuse.RawFileSystem
	lookup func(name string)
	inodes atomic.Uint64
}

func (f *anyFS) Lookup(_ <-chan struct{}, _ *gofuse.InHeader, name string, out *gofuse.EntryOut) gofuse.Status {
	f.lookup(name)
	out.NodeId = f.inodes.Add(1)<<8 | uint64(len(name))
	out.Attr = attrOf(out.NodeId)
	out.SetEntryTimeout(time.Hour)
	out.SetAttrTimeout(time.Hour)
	return gofuse.OK
}

func attrOf(node uint64) gofuse.Attr {
	if node == gofuse.FUSE_ROOT_ID {
		return gofuse.Attr{Mode: unix.S_IFDIR | 0o755, Nlink: 2}
	}
	return gofuse.Attr{Mode: unix.S_IFREG | 0o644, Nlink: 1, Size: node & 0xff}
}

func (f *anyFS) GetAttr(_ <-chan struct{}, in *gofuse.GetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	out.Attr = attrOf(in.NodeId)
	return gofuse.OK
}

func value(attr string) []byte {
	n, _ := strconv.Atoi(strings.TrimPrefix(attr, "user."))
	return bytes.Repeat([]byte(attr), n)[:n]
}

func (f *anyFS) GetXAttr(_ <-chan struct{}, _ *gofuse.InHeader, attr string, dst []byte) (uint32, gofuse.Status) {
	return uint32(copy(dst, value(attr))), gofuse.OK
}

func (f *anyFS) SetXAttr(_ <-chan struct{}, _ *gofuse.SetXAttrIn, attr string, data []byte) gofuse.Status {
	if !bytes.Equal(data, value(attr)) {
		return gofuse.EINVAL
	}
	return gofuse.OK
}

// Open gives each handle the number of its file's size.
func (f *anyFS) Open(_ <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	out.Fh = attrOf(in.NodeId).Size
	return gofuse.OK
}

// mounted serves an anyFS until the test ends, and fails the test if Serve does not return then.
func mounted(t *testing.T, byHelper bool, lookup func(name string), prepare ...func(*Conn)) *Conn {
	t.Helper()
	testkit.NeedFUSE(t)
	o := &gofuse.MountOptions{
		FsName: "test", Name: "test", MaxWrite: 128 << 10, DirectMountStrict: !byHelper && os.Geteuid() == 0,
	}
	if !o.DirectMountStrict && helper().Err != nil {
		t.Skip("there is no fusermount here: install fuse3")
	}
	c, err := Open(&anyFS{RawFileSystem: gofuse.NewDefaultRawFileSystem(), lookup: lookup}, t.TempDir(), o, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range prepare {
		f(c)
	}
	var ended atomic.Bool
	go func() {
		c.Serve()
		ended.Store(true)
	}()
	t.Cleanup(func() {
		if err := Unmount(c.dir, true); err != nil {
			t.Error(err)
		}
		testkit.Until(t, "Serve returns", ended.Load)
		if c.StorePages(2, []byte("late")) == nil {
			t.Error("a notification was written when the mount had ended")
		}
	})
	if err := c.Ready(); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *Conn) stat(name string) error {
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(c.dir, name), &st); err != nil || st.Size == int64(len(name)) {
		return err
	}
	return fmt.Errorf("%s has %d bytes: it got another request's reply", name, st.Size)
}

// TestHandlersWaitForEachOther checks that hundreds of handlers can block at once, even if their
// opcode has always been quick.
func TestHandlersWaitForEachOther(t *testing.T) {
	const n = 3 * maxParked
	var came atomic.Int32
	all := make(chan struct{})
	c := mounted(t, false, func(string) {
		came.Add(1)
		<-all
	})
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(all)
	for i := range n {
		wg.Go(func() {
			if err := c.stat(strings.Repeat("x", i+1)); err != nil {
				t.Error(err)
			}
		})
	}
	testkit.Until(t, "all requests are taken", func() bool { return came.Load() == n })
}

// TestReleaseIsReportedBeforeTheNextRequest uses a slow OnRelease, which the lookup that follows
// the close would overtake if another worker could read that lookup.
func TestReleaseIsReportedBeforeTheNextRequest(t *testing.T) {
	const files = 20
	var reported, handled atomic.Uint64
	lookup := func(name string) {
		if got, want := reported.Load(), uint64(len(name)-1); got != want {
			t.Errorf("at the lookup after the close of handle %d, the latest release is of %d", want, got)
		}
	}
	onRelease := func(fh uint64) func() {
		if fh == 0 || fh > files { // the handle of Ready
			return func() {}
		}
		for range 10_000 {
			runtime.Gosched()
		}
		reported.Store(fh)
		return func() { handled.Add(1) }
	}
	c := mounted(t, false, lookup, func(c *Conn) { c.OnRelease(onRelease) })

	for i := range files {
		fd, err := unix.Open(filepath.Join(c.dir, strings.Repeat("x", i+1)), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		if err := unix.Close(fd); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Until(t, "all releases are handled", func() bool { return handled.Load() == files })
}

// TestMixedLatencies checks that each request gets its own reply, whichever handlers are slow or
// call MayWait, and that the connection is idle afterwards.
func TestMixedLatencies(t *testing.T) {
	var conn atomic.Pointer[Conn]
	c := mounted(t, false, func(name string) {
		switch name[0] {
		case 'a':
			conn.Load().MayWait()
		case 'b':
			// close to the watchdog's interval
			time.Sleep(time.Duration(len(name)) * watchEvery / 32)
		}
	})
	conn.Store(c)
	rnd := testkit.Rand(t)
	var wg sync.WaitGroup
	for program := range 8 {
		var names []string
		for i := range 300 * (program + 1) {
			names = append(names, fmt.Sprintf("%c-%d-%0*d", 'a'+rnd.IntN(26), program, rnd.IntN(100), i))
		}
		wg.Go(func() {
			for _, name := range names {
				if err := c.stat(name); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	testkit.Until(t, "nothing runs", func() bool {
		p := &c.reader
		p.mu.Lock()
		defer p.mu.Unlock()
		return !p.taken && !p.watched && p.idle > 0 && p.idle <= maxIdle
	})
}

// TestSizes sends requests and replies just below and above the size of the small buffers.
func TestSizes(t *testing.T) {
	file := filepath.Join(mounted(t, false, func(string) {}).dir, "file")
	sizes := []int{1, maxQuickBytes, maxXattr}
	for n := smallMessage - fixedPart - 1; n <= smallMessage+1; n++ {
		sizes = append(sizes, n)
	}
	for _, n := range sizes {
		attr, got := fmt.Sprint("user.", n), make([]byte, n)
		_, err := unix.Getxattr(file, attr, got)
		if err = errors.Join(err, unix.Setxattr(file, attr, value(attr), 0)); err != nil || !bytes.Equal(got, value(attr)) {
			t.Fatalf("round trip of %d bytes failed: %v", n, err)
		}
	}
}

// TestBothWaysToMount checks, with and without fusermount, that an invalidated name is looked up
// again and that child processes do not inherit the connection.
func TestBothWaysToMount(t *testing.T) {
	for _, byHelper := range []bool{false, true} {
		var lookups atomic.Int32
		c := mounted(t, byHelper, func(string) { lookups.Add(1) })
		err := errors.Join(c.stat("a"), c.stat("b"))
		c.DropName(gofuse.FUSE_ROOT_ID, "a")
		before := lookups.Load()
		if err = errors.Join(err, c.stat("a")); err != nil || lookups.Load() != before+1 {
			t.Errorf("by fusermount %v: %d lookups of a name that was dropped: %v", byHelper, lookups.Load()-before, err)
		}
		if flags, err := unix.FcntlInt(uintptr(c.fd), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC == 0 {
			t.Errorf("by fusermount %v: children inherit the connection: %v", byHelper, err)
		}
	}
}

// TestAborted checks that a blocked handler learns that the connection has ended.
func TestAborted(t *testing.T) {
	testkit.NeedRoot(t) // only root can end a connection that is in use
	conn, ended := make(chan *Conn), make(chan error)
	c := mounted(t, false, func(string) { <-(<-conn).Gone() })
	busy, err := unix.Open(c.dir, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(busy)
	go func() { ended <- c.stat("a") }()
	conn <- c
	if err := unix.Unmount(c.dir, unix.MNT_FORCE); err != unix.EBUSY {
		t.Errorf("umount -f: %v", err)
	}
	if err := <-ended; err == nil {
		t.Error("the aborted request succeeded")
	}
}

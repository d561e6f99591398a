package device

import (
	"log/slog"
	"testing"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// TestPanicIsNotRecovered checks that a handler's panic reaches the worker's goroutine, and so ends
// the process.
func TestPanicIsNotRecovered(t *testing.T) {
	const opLookup, name = 1, "name\x00"
	fd, err := unix.Open("/dev/null", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	fsys := &anyFS{RawFileSystem: gofuse.NewDefaultRawFileSystem(), lookup: func(string) { panic("a bug") }}
	w := &worker{Conn: newConn(fsys, "", fd, &gofuse.MountOptions{MaxWrite: 128 << 10}, nil, slog.Default())}
	defer w.file.Close()
	w.in[0] = append(make([]byte, unsafe.Sizeof(gofuse.InHeader{})), name...)
	*as[gofuse.InHeader](w.in[0]) = gofuse.InHeader{
		Length: uint32(len(w.in[0])), Opcode: opLookup, Unique: 2, NodeId: gofuse.FUSE_ROOT_ID,
	}

	defer func() {
		if cause := recover(); cause != "a bug" {
			t.Errorf("the worker ends with %v", cause)
		}
	}()
	w.handle()
}

package mount

import (
	"os"
	"slices"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

func TestMayOpen(t *testing.T) {
	const allowed, denied, askKernel = fs.KindLast, fs.KindAccess, fs.KindStale
	user := caller{uid: 1000, groups: []uint32{1000, 50}}
	file := func(mode, uid, gid uint32) fs.Attr { return fs.Attr{Mode: fs.ModeRegular | mode, UID: uid, GID: gid} }
	for _, tt := range []struct {
		name   string
		who    caller
		file   fs.Attr
		flags  uint32
		sticky bool
		want   fs.Kind
	}{
		{"another user's private file", user, file(0o600, 0, 0), unix.O_RDWR, false, denied},
		{"own file", user, file(0o600, 1000, 0), unix.O_RDWR, true, allowed},
		{"own read-only file", user, file(0o466, 1000, 0), unix.O_WRONLY, false, denied},
		{"reading", user, file(0o644, 0, 0), unix.O_RDONLY, false, allowed},
		{"truncating is writing", user, file(0o644, 0, 0), unix.O_RDONLY | unix.O_TRUNC, false, denied},
		{"supplementary group", user, file(0o660, 0, 50), unix.O_RDWR, false, allowed},
		{"excluded group", user, file(0o606, 0, 50), unix.O_RDWR, false, denied},
		{"unknown groups", caller{uid: 1000, unknown: true}, file(0o606, 0, 50), unix.O_RDWR, false, askKernel},
		{"root", caller{caps: 1 << unix.CAP_DAC_OVERRIDE}, file(0o600, 7, 7), unix.O_RDWR, false, allowed},
		{"root without capabilities", caller{}, file(0o600, 7, 7), unix.O_RDWR, false, denied},
		{"root of a user namespace", caller{uid: 9, caps: 1 << unix.CAP_DAC_OVERRIDE}, file(0o600, 7, 7),
			unix.O_RDWR, false, askKernel},
		{"protected_regular", user, file(0o666, 7, 7), unix.O_RDWR, true, askKernel},
		{"possible ACL", user, fs.Attr{Mode: fs.ModeRegular | 0o666, HasXattr: true}, unix.O_RDWR, false, askKernel},
		{"symbolic link", user, fs.Attr{Mode: fs.ModeSymlink | 0o777, UID: 1000}, unix.O_RDWR, false, askKernel},
		{"directory", user, fs.Attr{Mode: fs.ModeDir | 0o777}, unix.O_RDWR, false, fs.KindIsDir},
	} {
		dir := fs.Attr{Mode: fs.ModeDir | 0o777}
		if tt.sticky {
			dir.Mode |= fs.ModeSticky
		}
		if err := mayOpen(tt.who, &dir, &tt.file, tt.flags); fs.KindOf(err) != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		}
	}
}

func TestCallerOf(t *testing.T) {
	var h gofuse.InHeader
	h.Gid = 50
	if c := callerOf(&h); !c.unknown || !slices.Equal(c.groups, []uint32{50}) {
		t.Errorf("a caller of another PID namespace: %+v", c)
	}
	h.Pid = uint32(os.Getpid())
	if c := callerOf(&h); c.unknown {
		t.Errorf("this process: %+v", c)
	}
}

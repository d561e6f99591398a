package posixtest

import (
	"os"

	"golang.org/x/sys/unix"
)

// Flags of chattr(1), from Linux' fs.h.
const (
	immutable  = 0x10
	appendOnly = 0x20
	noDump     = 0x40
)

// chattr sets one flag, or none for 0. It clears the flag at the end, so that the case can be
// removed.
func (c *env) chattr(path string, flag int) {
	c.Helper()
	if flag&(immutable|appendOnly) != 0 {
		c.needsRoot()
	}
	set := func(flag int) error {
		fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		old, err := unix.IoctlGetInt(fd, unix.FS_IOC_GETFLAGS)
		if err != nil {
			return err
		}
		return unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, old&^(immutable|appendOnly|noDump)|flag)
	}
	err := set(flag)
	if err == unix.ENOTTY || err == unix.EOPNOTSUPP {
		c.lacks("chattr")
	}
	c.ok(err)
	if flag != 0 {
		c.Cleanup(func() { _ = set(0) }) // it may be gone
	}
}

var chattrCases = []testCase{
	{"an immutable file can be read, and nothing else", func(c *env) {
		p := c.file("f", "content")
		c.chattr(p, immutable)
		c.wantContent(p, "content")
		for _, err := range []error{
			openErr(p, unix.O_WRONLY), openErr(p, unix.O_WRONLY|unix.O_APPEND), openErr(p, unix.O_WRONLY|unix.O_TRUNC),
			unix.Truncate(p, 1), unix.Unlink(p), unix.Rename(p, c.p("g")), unix.Rename(c.file("h", ""), p),
			unix.Link(p, c.p("g")), unix.Chmod(p, 0o600), unix.Chown(p, 1, 1), unix.Setxattr(p, "user.k", []byte("v"), 0),
			unix.UtimesNanoAt(unix.AT_FDCWD, p, []unix.Timespec{past, past}, 0),
			unix.UtimesNanoAt(unix.AT_FDCWD, p, []unix.Timespec{{Nsec: unix.UTIME_NOW}, {Nsec: unix.UTIME_NOW}}, 0),
		} {
			c.fails(err, unix.EPERM)
		}
		c.chattr(p, 0)
		c.ok(os.WriteFile(p, []byte("new"), 0o644))
		c.ok(unix.Unlink(p))
	}},
	{"in an immutable directory no name comes or goes", func(c *env) {
		d := c.mkdir("d")
		p := c.file("d/f", "content")
		c.chattr(d, immutable)
		for _, err := range []error{
			touch(d + "/g"), unix.Mkdir(d+"/g", 0o755), unix.Unlink(p), unix.Rename(p, c.p("f")), unix.Rmdir(d),
		} {
			c.fails(err, unix.EPERM)
		}
		c.ok(os.WriteFile(p, []byte("new"), 0o644))
		c.wantNames(d, "f")
	}},
	{"to an append-only file bytes are only added", func(c *env) {
		p := c.file("f", "one")
		c.chattr(p, appendOnly)
		for _, err := range []error{
			openErr(p, unix.O_WRONLY), openErr(p, unix.O_WRONLY|unix.O_APPEND|unix.O_TRUNC), unix.Truncate(p, 1),
			unix.Unlink(p), unix.Chmod(p, 0o600),
		} {
			c.fails(err, unix.EPERM)
		}
		f := c.open(p, unix.O_WRONLY|unix.O_APPEND)
		f.write([]byte("two"))
		f.close()
		c.wantContent(p, "onetwo")
	}},
	{"in an append-only directory names only come", func(c *env) {
		d := c.mkdir("d")
		p := c.file("d/f", "")
		c.chattr(d, appendOnly)
		c.ok(touch(d + "/g"))
		c.fails(unix.Unlink(p), unix.EPERM)
		c.fails(unix.Rename(p, d+"/h"), unix.EPERM)
		c.wantNames(d, "f", "g")
	}},
	{"only root sets flags that bind root, an owner the others", func(c *env) {
		p := c.file("f", "")
		c.chattr(p, noDump)
		c.give(p, alice)
		set := func(who cred, flag int) error {
			return c.as(who, func() error {
				fd, err := unix.Open("f", unix.O_RDONLY|unix.O_CLOEXEC, 0)
				if err != nil {
					return err
				}
				defer unix.Close(fd)
				old, err := unix.IoctlGetInt(fd, unix.FS_IOC_GETFLAGS)
				if err != nil {
					return err
				}
				return unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, old&^noDump|flag)
			})
		}
		c.fails(set(alice, immutable), unix.EPERM)
		c.ok(set(alice, 0))
		c.fails(set(bob, noDump), unix.EACCES, unix.EPERM)
	}},
}

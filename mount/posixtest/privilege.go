package posixtest

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// waysToWrite are the system calls that change a file's content through a descriptor that may read
// and write. The file has a few pages.
var waysToWrite = []struct {
	name string
	do   func(fd int) error
}{
	{"write", func(fd int) error { _, err := unix.Pwrite(fd, []byte("x"), 0); return err }},
	{"ftruncate", func(fd int) error { return unix.Ftruncate(fd, 5) }},
	{"fallocate", func(fd int) error { return unix.Fallocate(fd, 0, 0, 4*kib) }},
	{"fallocate PUNCH_HOLE", func(fd int) error { return unix.Fallocate(fd, punch, 0, 4*kib) }},
	{"fallocate ZERO_RANGE", func(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_ZERO_RANGE, 0, 4*kib) }},
	{"copy_file_range", func(fd int) error {
		from, to := int64(4*kib), int64(0)
		_, err := unix.CopyFileRange(fd, &from, fd, &to, 4*kib, 0)
		return err
	}},
}

// each runs f for every way to write, on a new file with the given mode and owner, and passes it a
// function that writes as a given user.
func (c *env) each(mode uint32, owner cred, gid int, f func(way, path string, writeAs func(cred))) {
	c.Helper()
	for i, w := range waysToWrite {
		name := fmt.Sprint("f", i)
		p := c.file(name, string(pattern(i, 12*kib)))
		c.ok(unix.Chown(p, int(owner.uid), gid))
		c.ok(unix.Chmod(p, mode))
		c.modeOnly(p) // so that the old mode may be cached
		f(w.name, p, func(who cred) {
			c.Helper()
			c.ok(c.as(who, func() error {
				fd, err := unix.Open(name, unix.O_RDWR|unix.O_CLOEXEC, 0)
				if err != nil {
					return err
				}
				defer unix.Close(fd)
				return w.do(fd)
			}))
		})
	}
}

// modeOnly requests only the permissions, as `stat -c %a` does. A request for more may refresh the
// cache.
func (c *env) modeOnly(path string) uint32 {
	c.Helper()
	var st unix.Statx_t
	c.ok(unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MODE, &st))
	return uint32(st.Mode) & 0o7777
}

// netRaw is security.capability as `setcap cap_net_raw+ep` sets it: version 2, permitted and
// effective.
var netRaw = []byte{1, 0, 0, 2, 0, 0x20, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}

var privilegeCases = []testCase{
	{"every change by its owner takes set-user-ID and set-group-ID from a program, for stat at once", func(c *env) {
		c.each(0o6755, alice, int(alice.gid), func(way, path string, writeAs func(cred)) {
			writeAs(alice)
			want(c, "mode after "+way, c.modeOnly(path), 0o755)
		})
	}},
	{"a change by a stranger takes set-group-ID also where the group may not execute", func(c *env) {
		c.each(0o2767, superuser, 777, func(way, path string, writeAs func(cred)) {
			writeAs(alice)
			want(c, "mode after "+way, c.modeOnly(path), 0o767)
		})
	}},
	{"a change by a member of the group leaves set-group-ID where the group may not execute", func(c *env) {
		c.each(0o2767, superuser, 777, func(way, path string, writeAs func(cred)) {
			writeAs(cred{uid: alice.uid, gid: alice.gid, groups: []uint32{5, 777}})
			want(c, "mode after "+way, c.modeOnly(path), 0o2767)
		})
	}},
	{"root's changes leave set-user-ID and set-group-ID", func(c *env) {
		c.each(0o6755, alice, 777, func(way, path string, writeAs func(cred)) {
			writeAs(superuser)
			want(c, "mode after "+way, c.modeOnly(path), 0o6755)
		})
	}},
	{"every change takes a program's capabilities, also root's", func(c *env) {
		c.each(0o755, superuser, 0, func(way, path string, writeAs func(cred)) {
			c.ok(unix.Setxattr(path, "security.capability", netRaw, 0))
			writeAs(superuser)
			_, err := unix.Getxattr(path, "security.capability", make([]byte, 100))
			if err != unix.ENODATA {
				c.Fatalf("after %s the capabilities are there, or %v", way, err)
			}
		})
	}},
	{"what is written takes capabilities before the file is closed", func(c *env) {
		f := c.create("f")
		c.ok(unix.Setxattr(c.p("f"), "security.capability", netRaw, 0))
		f.write([]byte("x"))
		_, err := unix.Getxattr(c.p("f"), "security.capability", make([]byte, 100))
		c.fails(err, unix.ENODATA)
	}},
	{"chown takes capabilities, chmod and reading leave them", func(c *env) {
		p := c.file("f", "content")
		c.ok(unix.Setxattr(p, "security.capability", netRaw, 0))
		c.ok(unix.Chmod(p, 0o755))
		c.wantContent(p, "content")
		want(c, "capabilities", c.xattr(p, "security.capability"), string(netRaw))
		c.give(p, alice)
		_, err := unix.Getxattr(p, "security.capability", make([]byte, 100))
		c.fails(err, unix.ENODATA)
	}},
	{"an ACL set by an owner outside the group takes set-group-ID", func(c *env) {
		p := c.file("f", "")
		set := func(who cred) error {
			return c.as(who, func() error {
				return unix.Setxattr("f", accessACL, encodeACL(userObj(7), user(bob, 5), groupObj(5), mask(5), other(5)), 0)
			})
		}
		for _, t := range []struct {
			who  cred
			mode uint32
		}{{alice, 0o755}, {cred{uid: alice.uid, gid: alice.gid, groups: []uint32{777}}, 0o2755}, {superuser, 0o2755}} {
			c.ok(unix.Chown(p, int(alice.uid), 777))
			c.ok(unix.Chmod(p, 0o2755))
			if err := set(t.who); err == unix.EOPNOTSUPP {
				c.lacks("POSIX ACLs")
			} else {
				c.ok(err)
			}
			want(c, fmt.Sprintf("mode after an ACL by %+v", t.who), c.perm(p), t.mode)
		}
	}},
}

package mountpoint

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/mount"
)

// The sockets of a mount are named after its device, which all its copies and bind mounts share.
// The kernel reuses a device's number at once, while the previous mount's process may still be
// stopping. So each process adds a higher number to the name than any other has, and commands ask
// the highest. The name without a number is for commands that cannot list the sockets.

// A device is a mounted file system, as the mount table lists it.
type device struct {
	socket string // the name without a number
	owner  string // the ID of the user who has mounted it
}

// deviceOf returns the device of the mount at dir. It is zero if wakefs is not mounted there.
func deviceOf(dir string) (d device, err error) {
	at, err := mount.At(dir)
	if at == "" || err != nil {
		return device{}, err
	}

	mounts, err := wakefsMounts()
	for _, m := range mounts {
		if m.Mountpoint == at { // the last is on top
			_, options, _ := strings.Cut(m.VFSOptions, "user_id=")
			d.owner, _, _ = strings.Cut(options, ",")
			d.socket = fmt.Sprintf("@wakefs-mount-%d:%d", m.Major, m.Minor)
		}
	}
	return d, err
}

// numbers returns those that the device's sockets have now, in ascending order.
func (d device) numbers() (found []uint64) {
	table, _ := os.ReadFile("/proc/net/unix") // without it, the name without a number serves
	for field := range strings.FieldsSeq(string(table)) {
		suffix, isOurs := strings.CutPrefix(field, d.socket+"-")
		if !isOurs {
			continue
		}
		if number, err := strconv.ParseUint(suffix, 10, 63); err == nil {
			found = append(found, number)
		}
	}

	slices.Sort(found)
	return slices.Compact(found)
}

func (d device) numbered(number uint64) string { return fmt.Sprint(d.socket, "-", number) }

// listen calls serve for each connection, as long as the process runs. When it returns, dial
// reaches this process.
func (d device) listen(serve func(*net.UnixConn)) {
	highest := slices.Max(append(d.numbers(), 0))
	for _, name := range []string{d.numbered(highest + 1), d.socket} {
		addr := &net.UnixAddr{Net: "unix", Name: name}
		l, err := net.ListenUnix("unix", addr)
		go func() {
			for errors.Is(err, unix.EADDRINUSE) {
				time.Sleep(socketRetry)
				l, err = net.ListenUnix("unix", addr)
			}
			if err == nil {
				accept(l, serve)
			}
		}()
	}
}

const socketRetry = 50 * time.Millisecond

func accept(l *net.UnixListener, serve func(*net.UnixConn)) {
	for {
		c, err := l.AcceptUnix()
		if err != nil {
			time.Sleep(socketRetry) // out of descriptors
			continue
		}
		go serve(c)
	}
}

// dial connects to the process that has last listened for the device, or returns nil.
func (d device) dial() net.Conn {
	for _, number := range slices.Backward(d.numbers()) {
		c, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: d.numbered(number)})
		if err != nil {
			continue
		}

		uid, known := peerOf(c) // any user can take a higher number
		if isTrusted(c) || (known && strconv.Itoa(uid) == d.owner) {
			return c
		}
		_ = c.Close() // there is nothing to flush
	}

	c, _ := net.Dial("unix", d.socket) // a killed process has no socket
	return c
}

// isTrusted reports whether the peer is root or the user of this process.
func isTrusted(c *net.UnixConn) bool {
	uid, known := peerOf(c)
	return known && (uid == 0 || uid == os.Geteuid())
}

// peerOf returns the user of the process at the other end.
func peerOf(c *net.UnixConn) (uid int, known bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, false
	}

	err = raw.Control(func(fd uintptr) {
		peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		if err == nil {
			uid, known = int(peer.Uid), true
		}
	})
	return uid, known && err == nil
}

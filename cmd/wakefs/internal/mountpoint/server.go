package mountpoint

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/mount"
)

// A process that serves a mount listens on an abstract socket named after the mount's device. No
// data is sent on it: a connection closes when the process exits.

// Announce creates that socket. It uses a raw descriptor that stays open until the process exits,
// since an unreferenced net.Listener would be closed. On failure, `wakefs umount` merely cannot
// wait for this process.
//
// The kernel reuses a device number at once, while the previous mount's process may still be
// exiting. Announce then binds the name as soon as that process releases it.
func Announce(dir string) {
	name, err := serverSocket(dir)
	if name == "" || err != nil {
		return
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return
	}
	taken := func() bool {
		err := unix.Bind(fd, &unix.SockaddrUnix{Name: name})
		if err == nil {
			_ = unix.Listen(fd, 16)
		}
		return errors.Is(err, unix.EADDRINUSE)
	}
	if taken() {
		go func() {
			for taken() {
				time.Sleep(50 * time.Millisecond)
			}
		}()
	}
}

// serverSocket returns the socket name for the mount at dir, or "" if wakefs is not mounted there.
func serverSocket(dir string) (string, error) {
	at, err := mount.At(dir)
	if at == "" || err != nil {
		return "", err
	}
	mounts, err := wakefsMounts()
	device := ""
	for _, m := range mounts {
		if m.Mountpoint == at {
			device = fmt.Sprintf("%d:%d", m.Major, m.Minor) // the last is on top
		}
	}
	return "@wakefs-mount-" + device, err
}

// Server is a connection to the process that serves a mount. Conn is nil if there is no process to
// wait for.
type Server struct{ net.Conn }

func ServerOf(dir string) (Server, error) {
	name, err := serverSocket(dir)
	if name == "" || err != nil {
		return Server{}, err
	}
	c, _ := net.Dial("unix", name) // a killed process has no socket
	return Server{c}, nil
}

// Close ends the connection.
func (s Server) Close() {
	if s.Conn != nil {
		_ = s.Conn.Close() // nothing was written
	}
}

// exitTimeout is how long a process may take to exit after an unmount. A node without a quorum
// keeps trying to flush for a while.
const exitTimeout = time.Minute

// Wait returns when the process has exited.
func (s Server) Wait(ctx context.Context) error {
	if s.Conn == nil {
		return nil
	}
	defer context.AfterFunc(ctx, s.Close)()
	_ = s.SetReadDeadline(time.Now().Add(exitTimeout)) // sockets support deadlines
	_, err := s.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("it is unmounted, but the process that served it has not exited after %v: see its log",
			exitTimeout)
	}
	return ctx.Err()
}

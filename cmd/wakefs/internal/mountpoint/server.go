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

// Whoever serves a mount has an abstract socket that is named for the mount's device, as long as the process lives. Nothing is said on it: that a connection
// ends tells that the process has.

// Announce makes that socket. It is a plain descriptor, which stays open until the process ends: a net.Listener that nothing refers to is closed. Without it nobody
// can wait for this process, and that is all. The kernel gives a device's number to the next mount at once, while the process that served the last one may still be ending:
// the name is taken as soon as that has let go of it.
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

// serverSocket is the name of the socket for what is mounted at dir; empty: there is no wakefs.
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

// Server is a connection to the process that serves a mount; nil: there is none that can be waited for.
type Server struct{ net.Conn }

func ServerOf(dir string) (Server, error) {
	name, err := serverSocket(dir)
	if name == "" || err != nil {
		return Server{}, err
	}
	c, _ := net.Dial("unix", name) // a killed one has none
	return Server{c}, nil
}

// Close ends the connection.
func (s Server) Close() {
	if s.Conn != nil {
		_ = s.Conn.Close() // nothing was said
	}
}

// endsWithin is how long a process may take to end that was unmounted. Alone of several nodes it tries for a while to store what it has.
const endsWithin = time.Minute

// Wait returns when the process has ended.
func (s Server) Wait(ctx context.Context) error {
	if s.Conn == nil {
		return nil
	}
	defer context.AfterFunc(ctx, s.Close)()
	_ = s.SetReadDeadline(time.Now().Add(endsWithin)) // it is a socket
	_, err := s.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("it is unmounted, but the process that served it has not ended after %v: its log says what it waits for", endsWithin)
	}
	return ctx.Err()
}

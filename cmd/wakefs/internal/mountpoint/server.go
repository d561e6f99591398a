package mountpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/mount"
)

// A process that serves a mount listens on an abstract socket named after the mount's device, and
// a connection closes when the process exits.
//
// The kernel ends a mount only with its last copy, and each mount namespace that was created since
// may have one, as a container's does. So `wakefs umount` also reports the unmount on the socket.
const (
	msgUnmounted    = 'u' // to the server
	msgStillMounted = 'm' // its response if only a copy or a bind mount was unmounted
	msgOrigin       = 'o' // to the server, which responds with its Origin as JSON
)

// Announce creates that socket, and returns a channel that is closed when `wakefs umount` has
// unmounted dir. On failure, that command merely cannot reach this process.
func Announce(dir string, origin Origin) <-chan struct{} {
	unmounted := make(chan struct{})
	name, err := serverSocket(dir)
	if name == "" || err != nil {
		return unmounted
	}
	report := sync.OnceFunc(func() { close(unmounted) })
	serve := func(l *net.UnixListener) {
		for {
			c, err := l.AcceptUnix()
			if err != nil {
				time.Sleep(bindRetry) // out of descriptors
				continue
			}
			go serveCommand(c, dir, name, origin, report)
		}
	}
	addr := &net.UnixAddr{Net: "unix", Name: name}
	l, err := net.ListenUnix("unix", addr)
	go func() {
		// The kernel reuses a device number at once, while the previous mount's process may still
		// be exiting.
		for errors.Is(err, unix.EADDRINUSE) {
			time.Sleep(bindRetry)
			l, err = net.ListenUnix("unix", addr)
		}
		if err == nil {
			serve(l)
		}
	}()
	return unmounted
}

const bindRetry = 50 * time.Millisecond

// serveCommand keeps c open until the peer closes it, and calls report if the peer says that dir
// is unmounted and that is true. name is the socket of the mount.
func serveCommand(c *net.UnixConn, dir, name string, origin Origin, report func()) {
	defer c.Close()
	if !isTrusted(c) {
		return
	}
	msg := make([]byte, 1)
	for {
		_, err := c.Read(msg)
		if err == nil && msg[0] == msgOrigin {
			_ = json.NewEncoder(c).Encode(origin) // the peer may have gone
		}
		if err != nil || msg[0] != msgUnmounted {
			return
		}
		now, err := serverSocket(dir)
		if err == nil && now == name {
			_, _ = c.Write([]byte{msgStillMounted}) // the peer may have gone
			return
		}
		report()
	}
}

// isTrusted reports whether the peer is root or the user of this process.
func isTrusted(c *net.UnixConn) (trusted bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		if err == nil {
			trusted = peer.Uid == 0 || int(peer.Uid) == os.Geteuid()
		}
	})
	return trusted && err == nil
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

// ServerOf connects to the process that serves the mount at dir.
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
		_ = s.Conn.Close() // there is nothing to flush
	}
}

// exitTimeout is how long a process may take to exit after an unmount. A node without a quorum
// keeps trying to flush for a while.
const exitTimeout = time.Minute

// ErrStillMounted is what Wait returns if the process goes on, because it still has its own mount.
var ErrStillMounted = errors.New("that was a bind mount, or a copy in another mount namespace; " +
	"the process that serves it goes on until its own mount point is unmounted")

// Wait notifies the process that its mount was unmounted, and returns when the process has exited.
func (s Server) Wait(ctx context.Context) error {
	if s.Conn == nil {
		return nil
	}
	defer context.AfterFunc(ctx, s.Close)()
	_ = s.SetDeadline(time.Now().Add(exitTimeout)) // sockets support deadlines
	_, _ = s.Write([]byte{msgUnmounted})           // the process may have exited already
	n, err := s.Read(make([]byte, 1))
	if n > 0 {
		return ErrStillMounted
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("it is unmounted, but the process that served it has not exited after %v: see its log. "+
			"An earlier release waits for the copies of the mount in other mount namespaces; stop it with SIGTERM",
			exitTimeout)
	}
	return ctx.Err()
}

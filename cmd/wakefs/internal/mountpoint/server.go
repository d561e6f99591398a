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
)

// A process that serves a mount listens on abstract sockets (socket.go), and a connection closes
// when the process exits.
//
// The kernel ends a mount only with its last copy, and each mount namespace that was created since
// may have one, as a container's does. So `wakefs umount` also reports the unmount on the socket.
const (
	msgUnmounted    = 'u' // to the server
	msgStillMounted = 'm' // its response if only a copy or a bind mount was unmounted
	msgOrigin       = 'o' // to the server, which responds with its Origin as JSON
)

// Announce creates those sockets, and returns a channel that is closed when `wakefs umount` has
// unmounted dir. The caller closes ended when its mount has ended. On failure, commands merely
// cannot reach this process.
func Announce(dir string, origin Origin, ended <-chan struct{}) <-chan struct{} {
	unmounted := make(chan struct{})
	dev, err := deviceOf(dir)
	if dev == (device{}) || err != nil {
		return unmounted
	}

	a := &announcement{dir, dev, origin, ended, sync.OnceFunc(func() { close(unmounted) })}
	dev.listen(a.serve)
	return unmounted
}

// An announcement is what a process tells commands about its mount.
type announcement struct {
	dir             string
	device          device
	origin          Origin
	ended           <-chan struct{}
	reportUnmounted func()
}

// serve keeps c open until the peer closes it, and reports an unmount if the peer says that there
// was one and that is true.
func (a *announcement) serve(c *net.UnixConn) {
	defer c.Close()
	if !isTrusted(c) {
		return
	}

	msg := make([]byte, 1)
	for {
		_, err := c.Read(msg)
		if err == nil && msg[0] == msgOrigin && !a.hasEnded() {
			_ = json.NewEncoder(c).Encode(a.origin) // the peer may have gone
		}
		if err != nil || msg[0] != msgUnmounted {
			return
		}

		now, err := deviceOf(a.dir)
		if err == nil && now == a.device {
			_, _ = c.Write([]byte{msgStillMounted}) // the peer may have gone
			return
		}
		a.reportUnmounted()
	}
}

// hasEnded reports whether the device may now be that of another file system.
func (a *announcement) hasEnded() bool {
	select {
	case <-a.ended:
		return true
	default:
		return false
	}
}

// Server is a connection to the process that serves a mount. Conn is nil if there is no process to
// wait for.
type Server struct{ net.Conn }

// ServerOf connects to the process that serves the mount at dir.
func ServerOf(dir string) (Server, error) {
	dev, err := deviceOf(dir)
	if dev == (device{}) || err != nil {
		return Server{}, err
	}
	return Server{dev.dial()}, nil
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
		return fmt.Errorf("it is unmounted, but the process that served it has not exited after %v: see its log",
			exitTimeout)
	}
	return ctx.Err()
}

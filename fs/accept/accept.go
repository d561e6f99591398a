// Package accept keeps a listener alive through the errors of accept(2) that pass.
package accept

import (
	"errors"
	"log/slog"
	"net"
	"syscall"
	"time"
)

// Retrying returns a listener whose Accept fails only if l itself is unusable. After Close, an
// Accept that is backing off returns within a second.
func Retrying(l net.Listener, log *slog.Logger) net.Listener { return listener{l, log} }

type listener struct {
	net.Listener
	log *slog.Logger
}

func (l listener) Accept() (net.Conn, error) {
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		c, err := l.Listener.Accept()
		if !isTemporary(err) {
			return c, err
		}

		l.log.Warn("accepting a connection failed", "addr", l.Addr(), "err", err)
		time.Sleep(pause)
	}
}

// isTemporary is true for all but a broken socket. Linux reports a lack of memory or descriptors,
// and also any network error of the new connection.
func isTemporary(err error) bool {
	var errno syscall.Errno
	return errors.As(err, &errno) && errno != syscall.EBADF && errno != syscall.EINVAL && errno != syscall.ENOTSOCK
}

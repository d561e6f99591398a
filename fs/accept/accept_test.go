package accept

import (
	"errors"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
)

// failing returns its errors, and then a connection.
type failing struct {
	net.Listener
	errs []error
}

func (l *failing) Addr() net.Addr { return nil }

func (l *failing) Accept() (net.Conn, error) {
	if len(l.errs) == 0 {
		return new(net.TCPConn), nil
	}

	err := l.errs[0]
	l.errs = l.errs[1:]
	return nil, &net.OpError{Op: "accept", Err: err}
}

func TestOnlyBrokenListenerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errs := []error{syscall.ENOMEM, syscall.EINVAL, net.ErrClosed, syscall.ENOBUFS, syscall.EMFILE, syscall.EPROTO}
		l := Retrying(&failing{errs: errs}, slog.New(slog.DiscardHandler))
		for _, want := range []error{syscall.EINVAL, net.ErrClosed, nil} {
			if _, err := l.Accept(); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

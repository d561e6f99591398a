package wire

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Some ways between machines lose all packets above a size, such as tunnels whose ends are not told of it: connections begin, and
// what is sent then never arrives. Kernels find that out only if they are set to, so smaller segments are tried here.

const (
	// narrowSegment fits the smallest packets that IPv6 lets a network have, 1,280 bytes, and a tunnel in them.
	narrowSegment = 1100
	// handshakeTakes is longer than it takes to begin TLS at the end of the world.
	handshakeTakes = 2 * time.Second
	// narrowFor is how long a way is remembered.
	narrowFor = time.Hour
)

// narrow has the time by which each address was last found behind such a way: it is the same way for all of this process.
var narrow sync.Map

// dialSecure makes a TLS connection, with small segments if large ones do not arrive.
func dialSecure(ctx context.Context, addr string, conf *tls.Config) (net.Conn, error) {
	if at, ok := narrow.Load(addr); ok && time.Since(at.(time.Time)) < narrowFor {
		return dialNarrow(ctx, addr, conf)
	}
	var d net.Dialer
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	soon, giveUp := context.WithCancel(ctx)
	defer giveUp()
	patience := handshakeTakes
	if end, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(end)/2)
	}
	look := time.AfterFunc(patience, func() {
		if swallows(nc) {
			giveUp()
		}
	})
	defer look.Stop()
	tc, err := secure(soon, nc, addr, conf)
	if err == nil || soon.Err() == nil || ctx.Err() != nil {
		return tc, err
	}
	if tc, err = dialNarrow(ctx, addr, conf); err == nil {
		narrow.Store(addr, time.Now())
	}
	return tc, err
}

func dialNarrow(ctx context.Context, addr string, conf *tls.Config) (net.Conn, error) {
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		if ctl := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, narrowSegment) }); ctl != nil {
			return ctl
		}
		return err
	}}
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return secure(ctx, nc, addr, conf)
}

// swallows tells whether segments seem to be lost for good on a connection, to there or from there: what was written is not acknowledged, or something
// came and what was before it did not.
func swallows(nc net.Conn) bool {
	info := tcpInfo(nc)
	return info != nil && (info.Notsent_bytes > 0 || info.Unacked > 0 && info.Total_retrans > 0 || info.Rcv_ooopack > 0)
}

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

// This file works around path MTU black holes. Some paths, such as misconfigured tunnels, silently
// drop all packets above a certain size: the TCP handshake succeeds, but data never arrives. Linux
// detects this only if MTU probing is enabled, so the dialer retries with a smaller maximum segment
// size (MSS).

const (
	// smallMSS fits in the minimum IPv6 MTU of 1,280 bytes, with room for a tunnel's headers.
	smallMSS = 1100
	// handshakeTimeout is longer than a TLS handshake takes with any peer on earth.
	handshakeTimeout = 2 * time.Second
	// blackHoleTTL is how long a detected black hole is remembered.
	blackHoleTTL = time.Hour
)

// blackHoles maps each address to the time when it was last found behind a black hole. It is global
// because all clients in a process share the same path.
var blackHoles sync.Map

// dialTLS opens a TLS connection, and falls back to a small MSS if large segments are lost.
func dialTLS(ctx context.Context, addr string, conf *tls.Config) (net.Conn, error) {
	if at, ok := blackHoles.Load(addr); ok && time.Since(at.(time.Time)) < blackHoleTTL {
		return dialSmallMSS(ctx, addr, conf)
	}
	var d net.Dialer
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	shortCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := handshakeTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(end)/2)
	}
	timer := time.AfterFunc(timeout, func() {
		if losesSegments(nc) {
			cancel()
		}
	})
	defer timer.Stop()
	tc, err := clientTLS(shortCtx, nc, addr, conf)
	if err == nil || shortCtx.Err() == nil || ctx.Err() != nil {
		return tc, err
	}
	if tc, err = dialSmallMSS(ctx, addr, conf); err == nil {
		blackHoles.Store(addr, time.Now())
	}
	return tc, err
}

func dialSmallMSS(ctx context.Context, addr string, conf *tls.Config) (net.Conn, error) {
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		if ctl := c.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, smallMSS)
		}); ctl != nil {
			return ctl
		}
		return err
	}}
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return clientTLS(ctx, nc, addr, conf)
}

// losesSegments reports whether a connection seems to lose segments persistently, in either
// direction: sent data is not acknowledged, or data has arrived out of order.
func losesSegments(nc net.Conn) bool {
	info := tcpInfo(nc)
	return info != nil && (info.Notsent_bytes > 0 || info.Unacked > 0 && info.Total_retrans > 0 || info.Rcv_ooopack > 0)
}

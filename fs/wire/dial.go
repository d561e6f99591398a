package wire

import (
	"context"
	"io"
	"net"
	"time"
)

// dialClass connects to the node at addr, and exchanges the preambles. It returns a *ReleaseError
// if the node's release does not work with this one.
func dialClass(ctx context.Context, dial Dialer, addr string, class Class) (net.Conn, error) {
	nc, release, err := dialUnchecked(ctx, dial, addr, class)
	if err != nil || release != silentRelease {
		return nc, err
	}
	if err := checkSilentNode(ctx, dial, addr); err != nil {
		_ = nc.Close() // err is the more useful error
		return nil, err
	}
	return nc, nil
}

// dialUnchecked is like dialClass, but believes the preamble, and returns its release.
func dialUnchecked(ctx context.Context, dial Dialer, addr string, class Class) (net.Conn, Release, error) {
	nc, err := dial(ctx, addr)
	if err != nil {
		return nil, 0, err
	}
	release, err := exchangePreambles(ctx, nc, class)
	if err != nil {
		_ = nc.Close() // err is the more useful error
		return nil, 0, err
	}
	return nc, release, nil
}

// exchangePreambles sends the preamble on a new connection, and returns the peer's release.
func exchangePreambles(ctx context.Context, nc net.Conn, class Class) (Release, error) {
	if t, ok := ctx.Deadline(); ok {
		if err := nc.SetDeadline(t); err != nil {
			return 0, err
		}
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() }) // interrupts the read below
	defer stop()
	b := preamble{version: version, class: class, release: ThisRelease()}.bytes()
	if _, err := nc.Write(b[:]); err != nil {
		return 0, err
	}
	if _, err := io.ReadFull(nc, b[:]); err != nil {
		return 0, err
	}
	p, err := parsePreamble(b)
	if err != nil {
		return 0, err
	}
	if err := p.refusal(); err != nil {
		return 0, err
	}
	return p.release, nc.SetDeadline(time.Time{})
}

package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// isSocket reports whether addr is the path of a unix socket rather than host:port.
func isSocket(addr string) bool { return strings.ContainsRune(addr, '/') }

// Listen listens on addr, which is either host:port or, if it contains a slash, the path of a unix
// socket. The socket is created with mode 0600, replaces a stale one left by a dead process, and is
// removed when the listener is closed. If conf is not nil, connections use TLS, and conf decides
// whether clients need a certificate.
func Listen(addr string, conf *tls.Config) (net.Listener, error) {
	l, err := listen(addr)
	if err == nil && conf != nil {
		l = tls.NewListener(l, conf)
	}
	return l, err
}

func listen(addr string) (net.Listener, error) {
	if n := simulated.Load(); n != nil {
		return (*n).Listen(addr)
	}
	if !isSocket(addr) {
		return net.Listen("tcp", addr)
	}
	l, err := listenUnix(addr)
	if !errors.Is(err, syscall.EADDRINUSE) {
		return l, err
	}
	if nc, dialErr := dialUnix(context.Background(), addr); dialErr == nil {
		_ = nc.Close() // the socket is in use
		return nil, err
	} else if !errors.Is(dialErr, syscall.ECONNREFUSED) {
		return nil, err
	}
	if err := unix.Unlink(addr); err != nil {
		return nil, &net.OpError{Op: "listen", Net: "unix", Err: err}
	}
	return listenUnix(addr)
}

func listenUnix(path string) (net.Listener, error) {
	conf := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var modeErr error
		// bind creates the file with the mode of the socket's inode.
		if err := raw.Control(func(fd uintptr) { modeErr = unix.Fchmod(int(fd), 0o600) }); err != nil {
			return err
		}
		return modeErr
	}}
	var l net.Listener
	err := withShortPath(path, func(short string) (err error) {
		l, err = conf.Listen(context.Background(), "unix", short)
		return err
	})
	if err != nil {
		return nil, err
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false) // it may know only the temporary short path
	return &unixListener{Listener: l, path: path}, nil
}

// unixListener removes its socket when it is closed.
type unixListener struct {
	net.Listener
	path string
	once sync.Once
}

func (l *unixListener) Close() error {
	// if this fails, the next Listen replaces the socket
	l.once.Do(func() { _ = unix.Unlink(l.path) })
	return l.Listener.Close()
}

// Addr returns the path that was passed to Listen.
func (l *unixListener) Addr() net.Addr { return &net.UnixAddr{Name: l.path, Net: "unix"} }

// withShortPath calls f with an equivalent of path that fits the 107 bytes of a socket address.
func withShortPath(path string, f func(string) error) error {
	if len(path) <= 107 {
		return f(path)
	}
	dir, err := unix.Open(filepath.Dir(path), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &net.OpError{Op: "open", Net: "unix", Err: err}
	}
	defer unix.Close(dir)
	return f("/proc/self/fd/" + strconv.Itoa(dir) + "/" + filepath.Base(path))
}

func dialUnix(ctx context.Context, path string) (nc net.Conn, err error) {
	var d net.Dialer
	err = withShortPath(path, func(short string) (err error) {
		nc, err = d.DialContext(ctx, "unix", short)
		return err
	})
	return nc, err
}

// NetDialer returns a Dialer for the addresses that Listen accepts, with TLS if conf is not nil. If
// conf.ServerName is empty, the server's certificate must match the host in the address.
func NetDialer(conf *tls.Config) Dialer {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if n := simulated.Load(); n != nil {
			return dialSimulated(ctx, *n, addr, conf)
		}
		if isSocket(addr) {
			nc, err := dialUnix(ctx, addr)
			if err != nil || conf == nil {
				return nc, err
			}
			return clientTLS(ctx, nc, addr, conf)
		}
		if conf == nil {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		}
		return dialTLS(ctx, addr, conf)
	}
}

// clientTLS performs the TLS handshake on nc, and closes nc if it fails.
func clientTLS(ctx context.Context, nc net.Conn, addr string, conf *tls.Config) (net.Conn, error) {
	if conf.ServerName == "" && !conf.InsecureSkipVerify {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = "localhost" // addr is a socket path
		}
		conf = conf.Clone()
		conf.ServerName = host
	}
	tc := tls.Client(Batched(RawIO(nc)), conf)
	if err := tc.HandshakeContext(ctx); err != nil {
		_ = nc.Close() // err is the more useful error
		return nil, err
	}
	return tc, nil
}

// tcpBytes returns the bytes that the peer has acknowledged plus those received from it, according
// to the kernel. It returns 0 if nc is not TCP.
func tcpBytes(nc net.Conn) (bytes uint64) {
	if info := tcpInfo(nc); info != nil {
		bytes = info.Bytes_acked + info.Bytes_received
	}
	return bytes
}

// tcpInfo returns the kernel's TCP_INFO for nc, or nil if nc is not TCP or is closed.
func tcpInfo(nc net.Conn) (info *unix.TCPInfo) {
	tcp := underlying[*net.TCPConn](nc)
	if tcp == nil {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	_ = raw.Control(func(fd uintptr) { // on error, info stays nil
		if i, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			info = i
		}
	})
	return info
}

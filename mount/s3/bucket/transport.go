package bucket

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// maxUnsent is how many bytes the kernel may queue for a connection, beyond those in flight.
const maxUnsent = 64 << 10

// newTransport returns a transport for HTTP/1.1, in which a canceled request takes its stalled
// connection with it. HTTP/2 would send the retry over the same one.
func newTransport(ca string) (*http.Transport, error) {
	config := &tls.Config{ClientSessionCache: tls.NewLRUClientSessionCache(4)}
	if ca != "" {
		roots, err := x509.SystemCertPool()
		if err != nil {
			roots = x509.NewCertPool() // the given ones may be all that is needed
		}
		if !roots.AppendCertsFromPEM([]byte(ca)) {
			return nil, errors.New("the CA has no certificate; give it in PEM, beginning with -----BEGIN CERTIFICATE-----")
		}
		config.RootCAs = roots
	}
	dialer := &net.Dialer{Timeout: 20 * time.Second, Control: tuneSocket}
	return &http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		DialContext:            dialer.DialContext,
		TLSClientConfig:        config,
		TLSHandshakeTimeout:    stallTimeout,
		ExpectContinueTimeout:  2 * time.Second,
		IdleConnTimeout:        30 * time.Second,
		MaxIdleConnsPerHost:    16,
		MaxResponseHeaderBytes: 64 << 10,
		DisableCompression:     true,
	}, nil
}

// tuneSocket makes writes follow the link's progress closely: a send buffer of megabytes would
// block them for minutes on a slow link. It also has the kernel end a connection whose peer
// acknowledges nothing. A kernel without these options only makes the timeouts less exact.
func tuneSocket(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(2*stallTimeout.Milliseconds()))
	})
}

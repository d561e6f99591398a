package trust

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// config returns this node's TLS server configuration.
func (a *Authority) config() *tls.Config {
	pool := x509.NewCertPool()
	pool.AddCert(a.ca)
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			a.noteExpectation(hello)
			return a.own.Load(), nil
		},
		ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: pool,
		SessionTicketsDisabled: true,
	}
}

// Listener wraps l so that its peers are authenticated by TLS. A loopback address is no exception,
// because every user of the machine can reach that.
func (a *Authority) Listener(l net.Listener) net.Listener { return &listener{l, a, a.config()} }

type listener struct {
	net.Listener
	a    *Authority
	conf *tls.Config
}

// Accept implements net.Listener. It does not wait for the peer to send anything.
func (l *listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	secure := tls.Server(wire.Batched(wire.RawIO(nc)), l.conf)
	return &peer{Conn: secure, secure: secure, a: l.a}, nil
}

// peer is an accepted connection, which is authenticated on its first read. It implements
// wire.Peer.
type peer struct {
	net.Conn
	secure *tls.Conn // the same
	a      *Authority
	cert   atomic.Pointer[x509.Certificate] // the peer's certificate, once known
}

// NetConn returns the connection that p reads from and writes to.
func (p *peer) NetConn() net.Conn { return p.Conn }

// Role implements wire.Peer.
func (p *peer) Role() wire.Role {
	cert := p.cert.Load()
	if cert == nil {
		certs := p.secure.ConnectionState().PeerCertificates // verified in the handshake
		if len(certs) == 0 {
			return wire.Stranger
		}
		cert = certs[0]
		p.cert.Store(cert)
	}
	return p.a.role(cert.Subject.CommonName, generationOf(cert))
}

// NodeAddr implements wire.Peer.
func (p *peer) NodeAddr() string {
	cert := p.cert.Load()
	if cert == nil {
		return ""
	}
	listed := func() fs.Member { return (*p.a.list.byID.Load())[cert.Subject.CommonName] }
	if m := listed(); m.Role != fs.NodeMember || m.Addr != "" {
		return m.Addr
	}

	// The node is joining, and may just have recorded its address.
	ctx, cancel := context.WithTimeout(context.Background(), refreshTimeout)
	defer cancel()
	if err := p.a.list.refresh(ctx); err != nil {
		return "" // as far as this node knows
	}
	return listed().Addr
}

// Name names the peer for the log, as `wakefs token list` and `wakefs node list` do.
func (p *peer) Name() string {
	cert := p.cert.Load() // Role has stored it before any request is served
	if cert == nil {
		return "a process without credentials at " + p.RemoteAddr().String()
	}

	id := strings.TrimSuffix(cert.Subject.CommonName, folderMark)
	m, known := (*p.a.list.byID.Load())[id]
	if !known {
		return fmt.Sprintf("member %s at %s", id, p.RemoteAddr())
	}
	return fmt.Sprintf("%s (%s %s) at %s", m.Name, describe(&m).Role, id, p.RemoteAddr())
}

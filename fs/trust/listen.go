package trust

import (
	"bufio"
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

// Listener wraps l so that its peers are authenticated by TLS. If plain is set, a peer that does
// not use TLS gets the rights of the node's user, so set it only for addresses that no other
// machine can reach.
func (a *Authority) Listener(l net.Listener, plain bool) net.Listener {
	return &listener{l, a, a.config(), plain}
}

type listener struct {
	net.Listener
	a     *Authority
	conf  *tls.Config
	plain bool
}

// Accept implements net.Listener. It does not wait for the peer to send anything.
func (l *listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	nc = wire.RawIO(nc)
	begin := &peeked{Conn: nc, r: bufio.NewReaderSize(nc, 16)}
	return &peer{Conn: begin, begin: begin, a: l.a, conf: l.conf, plain: l.plain}, nil
}

// peeked is a connection whose first byte can be inspected before it is read.
type peeked struct {
	net.Conn
	r *bufio.Reader
}

func (p *peeked) Read(b []byte) (int, error) {
	if p.r.Buffered() > 0 {
		return p.r.Read(b)
	}
	return p.Conn.Read(b)
}

// peer is an accepted connection, which is authenticated on its first read. It implements
// wire.Peer.
type peer struct {
	net.Conn // begin, or TLS over it once the handshake has started
	begin    *peeked
	a        *Authority
	conf     *tls.Config
	plain    bool

	begun  bool                             // set by the first read, which precedes all writes
	secure *tls.Conn                        // nil without TLS
	cert   atomic.Pointer[x509.Certificate] // the peer's certificate, once known
}

// tlsRecord is the first byte of a TLS handshake. The wire preamble starts with a letter.
const tlsRecord = 0x16

// Read implements net.Conn.
func (p *peer) Read(b []byte) (int, error) {
	if !p.begun {
		first, err := p.begin.r.Peek(1)
		if err != nil {
			return 0, err
		}
		if first[0] == tlsRecord || !p.plain {
			p.secure = tls.Server(wire.Batched(p.begin), p.conf)
			p.Conn = p.secure
		}
		p.begun = true
	}
	return p.Conn.Read(b)
}

// NetConn returns the connection that p reads from and writes to.
func (p *peer) NetConn() net.Conn { return p.Conn }

// Role implements wire.Peer.
func (p *peer) Role() wire.Role {
	if p.secure == nil {
		if p.plain && p.begun {
			return wire.Owner
		}
		return wire.Stranger
	}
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

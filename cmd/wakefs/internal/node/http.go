package node

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"regexp"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/accept"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount/httpd"
)

// httpServer is the listener of S3 or of the console. It is zero if the node does not serve that.
type httpServer struct {
	flag     string // that gives its address
	listener net.Listener
	cert     *httpd.Certificate // nil for plain HTTP
	url      string             // the public one if that is configured, without a final slash
	requests *lifecycle.Group   // the server itself, which Close stops first
}

// validURL reports whether a text can be the public URL of a server. Its path needs no escaping.
func validURL(text string, mayHavePath bool) bool {
	pattern := `^https?://([\w.-]+|\[[\da-fA-F:.]+\])(:\d{1,5})?`
	if mayHavePath {
		pattern += `(/[\w~-][\w.~-]*)*`
	}
	ok, _ := regexp.MatchString(pattern+`/?$`, text) // the pattern is valid
	return ok
}

// loadCertificate returns nil for plain HTTP. log gets the errors of later renewals.
func loadCertificate(flag, cert, certKey string, log *slog.Logger) (*httpd.Certificate, error) {
	if cert == "" {
		return nil, nil
	}
	c, err := httpd.LoadCertificate(cert, certKey, log)
	if err != nil {
		return nil, fs.BadConfig("--%s-cert: %w", flag, err)
	}
	return c, nil
}

// listenHTTP takes an address and reads the certificate, if any. It runs early, so that a mistake
// in either stops the start before anything is mounted. host, if not empty, is that of the URL.
func (n *Node) listenHTTP(s *httpServer, flag, addr, host, cert, certKey string) (err error) {
	if s.cert, err = loadCertificate(flag, cert, certKey, n.log.With("part", flag)); err != nil {
		return err
	}
	scheme := "http://"
	if s.cert != nil {
		scheme = "https://"
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return fs.Errorf(flag, fs.KindInvalid, addr, "%w; give --%s an address of this machine with a free port", err, flag)
	}
	// if it was never served
	n.group.OnClose("the listener", func(context.Context) error { _ = l.Close(); return nil })

	bound, port, _ := net.SplitHostPort(l.Addr().String()) // it is valid
	if host == "" && net.ParseIP(bound).IsUnspecified() {
		host = wire.HostName()
	} else if host == "" {
		host, _, _ = net.SplitHostPort(addr)
	}
	s.flag, s.listener = flag, l
	s.url = cmp.Or(s.url, scheme+net.JoinHostPort(host, port))
	return nil
}

func (n *Node) serveHTTP(s *httpServer, h http.Handler) {
	s.requests = lifecycle.New(n.group.Context(), n.log)
	s.requests.GoLogged(s.flag, func(ctx context.Context) error {
		log := n.log.With("part", s.flag)
		return httpd.Serve(ctx, accept.Retrying(s.listener, log), s.cert, h, log)
	})
}

// close lets the running requests end, for a few seconds, and stops the server.
func (s *httpServer) close(ctx context.Context) error {
	if s.requests == nil {
		return nil
	}
	return s.requests.Close(ctx)
}

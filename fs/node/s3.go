package node

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/internal/lifecycle"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// S3Config holds the settings of a node's S3 server.
type S3Config struct {
	Listen        string // TCP address; empty: no server
	Cert, CertKey string // PEM files for TLS; empty: plain HTTP
	Domain        string // BUCKET.Domain is a bucket's host; empty: only paths name buckets
	Log           string // file for the access log; empty: none
}

func (c *S3Config) validate() error {
	switch {
	case c.Listen == "" && *c != S3Config{}:
		return badConfig("--s3-cert, --s3-cert-key, --s3-domain and --s3-log need --s3, such as --s3 127.0.0.1:9000")
	case (c.Cert == "") != (c.CertKey == ""):
		return badConfig("--s3-cert and --s3-cert-key go together: give both, or neither")
	case strings.ContainsAny(c.Domain, ":/*") || strings.HasPrefix(c.Domain, "."):
		return badConfig("--s3-domain %s: need only a host name, such as s3.example.com", c.Domain)
	}
	return checkAddress("s3", c.Listen, "an address of this machine and a port, such as 127.0.0.1:9000")
}

// certificate returns nil for plain HTTP.
func (c *S3Config) certificate(log *slog.Logger) (*s3.Certificate, error) {
	if c.Cert == "" {
		return nil, nil
	}
	cert, err := s3.LoadCertificate(c.Cert, c.CertKey, log)
	if err != nil {
		return nil, badConfig("--s3-cert: %w", err)
	}
	return cert, nil
}

// objectServer is a node's S3 server. All but keys is zero if the node has none.
type objectServer struct {
	keys     *accesskey.Ring
	listener net.Listener
	cert     *s3.Certificate
	url      string
	requests *lifecycle.Group // the server itself, which Close stops first
}

// listenS3 takes the address and reads the certificate. It runs early, so that a mistake in either
// stops the start before anything is mounted.
func (n *Node) listenS3(context.Context) (err error) {
	cfg := &n.cfg.S3
	if cfg.Listen == "" {
		return nil
	}
	if n.s3.cert, err = cfg.certificate(n.log.With("part", "s3")); err != nil {
		return err
	}
	l, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return fs.Errorf("s3", fs.KindInvalid, cfg.Listen, "%w; give --s3 an address of this machine with a free port", err)
	}
	// if it was never served
	n.group.OnClose(func(context.Context) error { _ = l.Close(); return nil })

	host, port, _ := net.SplitHostPort(l.Addr().String()) // it is valid
	if given, _, _ := net.SplitHostPort(cfg.Listen); cfg.Domain != "" {
		host = cfg.Domain
	} else if net.ParseIP(host).IsUnspecified() {
		host = peers.HostName()
	} else {
		host = given
	}
	if n.s3.listener, n.s3.url = l, "http://"+net.JoinHostPort(host, port); n.s3.cert != nil {
		n.s3.url = "https://" + net.JoinHostPort(host, port)
	}
	// A lone mount learns of others' changes some milliseconds late, and would deny a new upload.
	n.shared.Store(true)
	return nil
}

// openS3 starts serving S3, if an address is configured.
func (n *Node) openS3(ctx context.Context) (err error) {
	if n.s3.keys = accesskey.NewRing(n.session, n.trust); n.s3.listener == nil {
		return nil
	}
	o := s3.Options{
		Stripes: n.stripes, Keys: n.s3.keys, Clock: n.clock, Log: n.log.With("part", "s3"), Domain: n.cfg.S3.Domain,
		Inlined: n.janitor.Load().QueuePacking,
	}
	if o.Writer, err = n.sessions.Open(ctx, n.group, "s3 writes"); err != nil {
		return err
	}
	if o.Reader, err = n.sessions.Open(ctx, n.group, "s3 reads"); err != nil {
		return err
	}
	access, err := n.openAccessLog()
	if err != nil {
		return err
	}
	o.Observe = func(r *s3.Request) {
		if n.metrics.ObserveS3(r.Operation, r.Status, r.In, r.Out, r.Took); access != nil {
			access.Info(r.Operation, "id", r.ID, "remote", r.Remote, "access_key", r.AccessKey, "bucket", r.Bucket,
				"key", r.Key, "status", r.Status, "error", r.Error, "in", r.In, "out", r.Out, "seconds", r.Took.Seconds())
		}
	}
	server, err := s3.New(o)
	if err != nil {
		return err
	}
	n.group.Go(server.Run)
	n.s3.requests = lifecycle.New(n.group.Context(), n.log)
	n.s3.requests.GoLogged("s3", func(ctx context.Context) error { return server.Serve(ctx, n.s3.listener, n.s3.cert) })
	return nil
}

// openAccessLog returns the logger of S3 requests, or nil if there is none.
func (n *Node) openAccessLog() (*slog.Logger, error) {
	name := n.cfg.S3.Log
	if name == "" {
		return nil, nil
	}
	err := os.MkdirAll(filepath.Dir(name), 0o700)
	file := &lumberjack.Logger{Filename: name, MaxSize: 32, MaxBackups: 3}
	if err == nil {
		_, err = file.Write(nil) // opens it
	}
	if err != nil {
		return nil, badConfig("--s3-log %s: %w", name, err)
	}
	n.group.OnClose(func(context.Context) error { return file.Close() })
	return slog.New(slog.NewJSONHandler(file, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		switch a.Key {
		case slog.LevelKey:
			return slog.Attr{}
		case slog.MessageKey:
			a.Key = "operation"
		}
		return a
	}})), nil
}

// closeS3 lets the running requests end, for a few seconds, and stops the server.
func (n *Node) closeS3(ctx context.Context) error {
	if n.s3.requests == nil {
		return nil
	}
	return n.s3.requests.Close(ctx)
}

// S3Endpoint returns the URL at which the node serves S3, or "" if it does not.
func (n *Node) S3Endpoint() string { return n.s3.url }

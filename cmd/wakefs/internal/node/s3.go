package node

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path"
	"path/filepath"
	"strings"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/triggers/wake"
)

// S3Config holds the settings of a node's S3 server.
type S3Config struct {
	Listen        string // TCP address; empty: no server
	Cert, CertKey string // PEM files for TLS; empty: plain HTTP
	Domain        string // BUCKET.Domain is a bucket's host; empty: only paths name buckets
	URL           string // at which clients reach it through a proxy; empty: that of Listen
	Log           string // file for the access log; empty: none
}

func (c *S3Config) validate() error {
	switch {
	case c.Listen == "" && c.URL != "":
		return fs.BadConfig("--s3-url needs --s3, such as --s3 127.0.0.1:9000")
	case c.URL != "" && !validURL(c.URL, false):
		return fs.BadConfig("--s3-url %s: need a URL without a path, such as https://s3.example.com", c.URL)
	case c.Listen == "" && *c != S3Config{}:
		return fs.BadConfig("--s3-cert, --s3-cert-key, --s3-domain and --s3-log need --s3, such as --s3 127.0.0.1:9000")
	case (c.Cert == "") != (c.CertKey == ""):
		return fs.BadConfig("--s3-cert and --s3-cert-key go together: give both, or neither")
	case strings.ContainsAny(c.Domain, ":/*") || strings.HasPrefix(c.Domain, "."):
		return fs.BadConfig("--s3-domain %s: need only a host name, such as s3.example.com", c.Domain)
	}
	return checkAddress("s3", c.Listen, "an address of this machine and a port, such as 127.0.0.1:9000")
}

// needsTLS reports whether other machines could reach the server without encryption, although the
// administrator has not chosen its URL.
func (c *S3Config) needsTLS() bool { return c.Cert == "" && c.URL == "" && !wire.IsLoopback(c.Listen) }

// objectServer is a node's S3 server. All but keys is zero if the node has none.
type objectServer struct {
	httpServer
	keys *accesskey.Ring
}

func (n *Node) listenS3(context.Context) error {
	cfg := &n.cfg.S3
	if cfg.Listen == "" {
		return nil
	}
	if cfg.needsTLS() {
		n.log.Warn("S3 has no TLS, so it refuses keys from other machines; pass --s3-cert or --s3-url", "addr", cfg.Listen)
	}
	// A lone mount learns of others' changes some milliseconds late, and would deny a new upload.
	n.sharing.shared.Store(true)
	n.s3.url = strings.TrimSuffix(cfg.URL, "/")
	return n.listenHTTP(&n.s3.httpServer, "s3", cfg.Listen, cfg.Domain, cfg.Cert, cfg.CertKey)
}

// openS3 starts serving S3, if an address is configured.
func (n *Node) openS3(ctx context.Context) (err error) {
	if n.s3.listener == nil {
		return nil
	}
	o := s3.Options{
		Stripes: n.stripes, Keys: n.s3.keys, Clock: n.clock, Log: n.log.With("part", "s3"), Domain: n.cfg.S3.Domain,
		Inlined: n.janitor.Load().QueuePacking, NeedsTLS: n.cfg.S3.needsTLS(),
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
		n.metrics.ObserveS3(r.Operation, r.Status, r.In, r.Out, r.Took)
		if (r.AccessKey != "" || r.Public) && n.meter.Wanted() {
			n.meter.Add(path.Join("/", r.Bucket, path.Clean("/"+r.Key)),
				wake.Usage{Owner: r.UID, Service: wake.ServiceS3, Requests: 1, Received: r.In, Sent: r.Out})
		}
		if access != nil {
			access.Info(r.Operation, "id", r.ID, "remote", r.Remote, "access_key", r.AccessKey, "bucket", r.Bucket,
				"key", r.Key, "status", r.Status, "error", r.Error, "in", r.In, "out", r.Out, "seconds", r.Took.Seconds(),
				"forwarded_for", r.ForwardedFor)
		}
	}
	server := s3.New(o)
	n.group.Go("the S3 server", server.Run)
	n.serveHTTP(&n.s3.httpServer, server)
	return nil
}

// s3URLForKeys returns the URL at which the node accepts keys, or "" if there is none. Without TLS,
// that URL is for this machine only.
func (n *Node) s3URLForKeys() string {
	if !n.lacksS3TLS() {
		return n.s3.url
	}
	host, port, _ := net.SplitHostPort(n.s3.listener.Addr().String()) // it is valid
	if !net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return "http://" + net.JoinHostPort("127.0.0.1", port)
}

// lacksS3TLS reports whether the node serves S3, but refuses keys from other machines.
func (n *Node) lacksS3TLS() bool { return n.s3.listener != nil && n.cfg.S3.needsTLS() }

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
		return nil, fs.BadConfig("--s3-log %s: %w", name, err)
	}
	n.group.OnClose("the log of S3 requests", func(context.Context) error { return file.Close() })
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

// S3Endpoint returns the URL at which the node serves S3, or "" if it does not.
func (n *Node) S3Endpoint() string { return n.s3.url }

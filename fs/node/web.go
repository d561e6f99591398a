package node

import (
	"context"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/node/internal/api"
	"github.com/wakefs/wakefs/mount/web"
)

// WebConfig holds the settings of a node's console.
type WebConfig struct {
	Listen        string // TCP address; empty: no console
	Cert, CertKey string // PEM files for TLS; empty: plain HTTP
}

func (c *WebConfig) validate() error {
	switch {
	case c.Listen == "" && *c != WebConfig{}:
		return badConfig("--web-cert and --web-cert-key need --web, such as --web 127.0.0.1:7480")
	case (c.Cert == "") != (c.CertKey == ""):
		return badConfig("--web-cert and --web-cert-key go together: give both, or neither")
	}
	return checkAddress("web", c.Listen, "an address of this machine and a port, such as 127.0.0.1:7480")
}

// console is a node's console. It is zero if the node has none.
type console struct {
	httpServer
	links api.Console
}

func (n *Node) listenWeb(context.Context) error {
	cfg := &n.cfg.Web
	if cfg.Listen == "" {
		return nil
	}
	if cfg.Cert == "" && !loopback(cfg.Listen) {
		n.log.Warn("the console is served without TLS, so the network can read its logins; see --web-cert", "addr", cfg.Listen)
	}
	return n.listenHTTP(&n.web.httpServer, "web", cfg.Listen, "", cfg.Cert, cfg.CertKey)
}

// openWeb starts serving the console, if an address is configured.
func (n *Node) openWeb(ctx context.Context) error {
	if n.web.listener == nil {
		return nil
	}
	session, err := n.sessions.Open(ctx, n.group, "console")
	if err != nil {
		return err
	}
	self := admin.Dial(admin.Socket(n.cfg.Data))
	n.group.OnClose(func(context.Context) error { self.Close(); return nil })
	server := web.New(web.Options{
		URL: n.web.url, Node: self, Meta: session, Stripes: n.stripes, Inlined: n.janitor.Load().QueuePacking,
		Keys: n.s3.keys, Dir: n.dir, Owner: n.user(), Mount: n.cfg.Mount, Clock: n.clock, Log: n.log.With("part", "web"),
	})
	n.serveHTTP(&n.web.httpServer, server)
	n.web.requests.Go(server.Run)
	n.web.links = server
	return nil
}

// ConsoleURL returns the address of the node's console, or "" if it has none.
func (n *Node) ConsoleURL() string { return n.web.url }

// ConsoleLink returns a URL that logs in to the console once, as an administrator. The node must
// have a console.
func (n *Node) ConsoleLink() string { return n.web.links.Link() }

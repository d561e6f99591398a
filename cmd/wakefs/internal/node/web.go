package node

import (
	"context"
	"net/netip"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/api"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// WebConfig holds the settings of a node's console.
type WebConfig struct {
	Listen        string // TCP address; empty: no console
	Cert, CertKey string // PEM files for TLS; empty: plain HTTP
	URL           string // at which browsers reach it through a proxy; it may have a path
	// Proxies are the addresses and networks, separated by commas, whose headers are believed.
	Proxies    string
	UserHeader string // in which those name the user; empty: no single sign-on
}

func (c *WebConfig) proxies() (networks []netip.Prefix, err error) {
	for text := range strings.FieldsSeq(strings.ReplaceAll(c.Proxies, ",", " ")) {
		network, err := netip.ParsePrefix(text)
		if addr, addrErr := netip.ParseAddr(text); addrErr == nil {
			network, err = addr.Unmap().Prefix(addr.Unmap().BitLen())
		}
		if err != nil || network.Bits() == 0 {
			return nil, fs.BadConfig("--web-proxies %s: need the proxy's IP address or network, such as 10.0.0.2", text)
		}
		networks = append(networks, network)
	}
	return networks, nil
}

func (c *WebConfig) validate() error {
	proxies, err := c.proxies()
	switch {
	case err != nil:
		return err
	case c.Listen == "" && c.URL+c.Proxies+c.UserHeader != "":
		return fs.BadConfig("--web-url, --web-proxies and --web-user-header need --web, such as --web 127.0.0.1:7480")
	case c.URL != "" && !validURL(c.URL, true):
		return fs.BadConfig("--web-url %s: need a URL such as https://example.com/files", c.URL)
	case c.UserHeader != "" && len(proxies) == 0:
		return fs.BadConfig("--web-user-header needs --web-proxies, the addresses that may send that header")
	case strings.ContainsAny(c.UserHeader, ": "):
		return fs.BadConfig("--web-user-header %s: need only a header's name, such as Remote-User", c.UserHeader)
	case c.Listen == "" && *c != WebConfig{}:
		return fs.BadConfig("--web-cert and --web-cert-key need --web, such as --web 127.0.0.1:7480")
	case (c.Cert == "") != (c.CertKey == ""):
		return fs.BadConfig("--web-cert and --web-cert-key go together: give both, or neither")
	}
	return checkAddress("web", c.Listen, "an address of this machine and a port, such as 127.0.0.1:7480")
}

// webServer is a node's console. It is zero if the node has none.
type webServer struct {
	httpServer
	links api.Console
}

func (n *Node) listenWeb(context.Context) error {
	cfg := &n.cfg.Web
	if cfg.Listen == "" {
		return nil
	}
	if cfg.Cert == "" && cfg.URL == "" && !wire.IsLoopback(cfg.Listen) {
		n.log.Warn("the console has no TLS, so it refuses logins from other machines; pass --web-cert or --web-url", "addr", cfg.Listen)
	}
	n.web.url = strings.TrimSuffix(cfg.URL, "/")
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
	proxies, err := n.cfg.Web.proxies()
	if err != nil {
		return err
	}
	s3URL := n.s3.url
	if n.lacksS3TLS() {
		s3URL = ""
	}
	self := admin.Dial(admin.Socket(n.cfg.Data))
	n.group.OnClose("the console", func(context.Context) error { self.Close(); return nil })
	server := console.New(console.Options{
		URL: n.web.url, Node: self, Meta: session, Stripes: n.stripes, Inlined: n.janitor.Load().QueuePacking,
		Users: n.users, S3URL: s3URL, Meter: &n.meter,
		Proxy: &console.Proxy{Public: n.cfg.Web.URL != "", Networks: proxies, UserHeader: n.cfg.Web.UserHeader},
		Keys:  n.s3.keys, Dir: n.dir, Owner: n.user(), Mount: n.cfg.Mount, Clock: n.clock, Log: n.log.With("part", "web"),
	})
	n.serveHTTP(&n.web.httpServer, server)
	n.web.requests.Go("the console", server.Run)
	n.web.links = server
	return nil
}

func (n *Node) uploadLinks() api.UploadLinks {
	return console.NewUploadLinks(console.Options{
		URL: n.web.url, Meta: n.session, Stripes: n.stripes, Users: n.users, Owner: n.user(), Clock: n.clock,
	})
}

// ConsoleURL returns the address of the node's console, or "" if it has none.
func (n *Node) ConsoleURL() string { return n.web.url }

// ConsoleLink returns a URL that logs in to the console once, as an administrator. The node must
// have a console.
func (n *Node) ConsoleLink() string { return n.web.links.Link() }

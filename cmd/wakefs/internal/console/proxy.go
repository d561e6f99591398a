package console

import (
	"bytes"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Proxy describes the reverse proxies in front of a console. The zero value stands for none.
type Proxy struct {
	Public     bool           // Options.URL is theirs
	Networks   []netip.Prefix // from which X-Forwarded-For and UserHeader are believed
	UserHeader string         // has the name of a user whom the proxy has logged in; may be empty
}

func (p *Proxy) trusts(addr netip.Addr) bool {
	return slices.ContainsFunc(p.Networks, func(n netip.Prefix) bool { return n.Contains(addr) })
}

func peerOf(r *http.Request) netip.Addr {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // else it is in no network
	return peer.Addr().Unmap().WithZone("")
}

// client returns the address of the browser: the last one on its way that is not a proxy's. The
// browser may have made up those before it.
func (p *Proxy) client(r *http.Request) netip.Addr {
	addr := peerOf(r)
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	for _, hop := range slices.Backward(hops) {
		earlier, err := netip.ParseAddr(strings.TrimSpace(hop))
		if err != nil || !p.trusts(addr) {
			break
		}
		addr = earlier.Unmap().WithZone("")
	}
	return addr
}

// userName returns the name that a trusted proxy has sent, or "". Of two, one is the browser's.
func (p *Proxy) userName(r *http.Request) string {
	if names := r.Header.Values(p.UserHeader); len(names) == 1 && p.trusts(peerOf(r)) {
		return names[0]
	}
	return ""
}

// from returns the address of the browser.
func (r *request) from() netip.Addr { return r.s.proxy.client(r.Request) }

// baseURL returns the console's URL for links that are passed on: the public one, or else the one
// that the browser uses.
func (r *request) baseURL() string {
	switch {
	case r.s.proxy.Public:
		return r.s.o.URL
	case r.overTLS():
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

func (r *request) overTLS() bool {
	public := strings.HasPrefix(r.s.o.URL+"/", "https://"+r.Host+"/")
	return public || r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https"
}

// Handlers and templates know nothing of the path of the public URL. It is removed from requests,
// and added to pages and redirects.

// site returns the path at which browsers reach one of the console's.
func (s *Server) site(path string) string { return s.prefix + path }

// register adds the routes to the mux. That must know the prefix, because it redirects by itself.
func (s *Server) register() {
	for _, rt := range routes {
		method, path, _ := strings.Cut(rt.pattern, " ")
		s.mux.Handle(method+" "+s.site(path), http.StripPrefix(s.prefix, s.handler(rt)))
	}
	if s.prefix != "" {
		s.mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
			text := "The console is at " + s.o.URL + "/. A proxy must pass the path unchanged."
			http.Error(w, text, http.StatusNotFound)
		})
	}
}

// addPrefix adds the prefix to the URLs of a page. Users' text cannot match, because templates
// escape its quotes.
func (s *Server) addPrefix(html []byte) []byte {
	if s.prefix == "" {
		return html
	}
	for _, attribute := range []string{` href="`, ` src="`, ` action="`, ` formaction="`} {
		html = bytes.ReplaceAll(html, []byte(attribute+"/"), []byte(attribute+s.site("/")))
	}
	return html
}

package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// twoClients posts a file through the node's client, and the response through net/http's own
// transport on a dialed connection.
const twoClients = `//wake:compiled
//wake:on arrive /in/*
//wake:allow read /in
//wake:allow write /out
//wake:allow http http://SERVER/
//wake:allow tcp SERVER
package g

import (
	"io"
	"net/http"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakenet"
)

func Handle(c *wake.Context, e wake.Event) (err error) {
	var body io.Reader
	if body, err = c.Open(e.Path); err != nil {
		return err
	}

	http.DefaultTransport = wakenet.Transport(c)
	dialing := &http.Client{Transport: &http.Transport{DialContext: wakenet.NewDialer(c).DialContext}}
	for _, client := range []*http.Client{http.DefaultClient, dialing} {
		res, err := client.Post("http://SERVER/", "text/plain", body)
		if err != nil {
			return err
		}
		body = res.Body
	}

	data, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return c.WriteFile("/out/"+e.Name, data)
}
`

func TestCompiledReachesServers(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil {
			_, err = w.Write(append(body, '!'))
		}
		if err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	address := server.Listener.Addr().String()

	n := startNode(t, "--allow-run-files", "--allow-http", server.URL+"/", "--allow-tcp", address)
	dir := filepath.Join(t.TempDir(), "g")
	saveFiles(t, dir, map[string]string{"g.go": strings.ReplaceAll(twoClients, "SERVER", address)})
	n.exits(exitOK, "build "+dir+thisArch)
	n.copyGreeter(dir)

	for name, text := range map[string]string{"small": "x", "large": strings.Repeat("0123456789", 200_000)} {
		n.write("in/"+name, text)
		n.expect("out/"+name, text+"!!")
	}
}

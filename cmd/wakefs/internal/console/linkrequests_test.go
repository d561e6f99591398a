package console_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// partsOf returns a multipart body. Each part begins with the value of its Content-Disposition.
func partsOf(boundary string, parts ...string) (body string) {
	for _, part := range parts {
		body += "--" + boundary + "\r\nContent-Disposition: " + part + "\r\n"
	}
	return body + "--" + boundary + "--\r\n"
}

func listOf(boundary string, parts ...string) string {
	return "form-data; name=list\r\nContent-Type: multipart/mixed; boundary=" + boundary + "\r\n\r\n" +
		partsOf(boundary, parts...)
}

func TestFormLosesNoPart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})
	post := func(parts ...string) response {
		body := strings.NewReader(partsOf("x", parts...))
		return h.send("POST", h.link, body, "Content-Type", "multipart/form-data; boundary=x")
	}
	const order, page = "form-data; name=f; filename=order\r\n\r\n1", "attachment; filename=page\r\n\r\n2"

	for _, part := range []string{
		"form-data; name=f; filename=a b.pdf\r\n\r\ndata",
		"form-data; name=f; filename=\"\"\r\n\r\ndata",
		"form-data; name=f; filename*=iso-8859-1''%FC.pdf\r\n\r\ndata",
		"form-data; name=f\r\nContent-Type: application/pdf\r\n\r\ndata",
		"\r\n\r\ndata",
		listOf("y", page, "attachment\r\n\r\ndata"),
		listOf("y", listOf("z", page)),
	} {
		post(order, part).want(t, 400, "no readable file name")
	}
	post(order, strings.TrimSuffix(listOf("y", page), "--y--\r\n")).want(t, 400, "broke off")
	h.hasCounted(0, 0)

	post(
		listOf("y", page, "attachment; filename=\"5%22 at 100%25\"\r\n\r\n3"),
		"form-data; name=note\r\n\r\ntext",
		"form-data; name=unused; filename=\"\"\r\nContent-Type: application/octet-stream\r\n\r\n",
		order,
	).want(t, 200, "Received 3 files.")
	w.holds("/in", `5" at 100%25`, "3", "order", "1", "page", "2")
}

// sendChunked sends a request exactly as it is given, and checks its status.
func (h *holder) sendChunked(request, header, body, trailer string, status int) {
	t := h.w.t
	t.Helper()
	host := strings.TrimPrefix(h.w.node.ConsoleURL(), "http://")
	conn, err := net.Dial("tcp", host)
	check(t, err)
	defer conn.Close()

	_, err = fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: %s\r\nTransfer-Encoding: chunked\r\n%s\r\n%x\r\n%s\r\n0\r\n%s\r\n",
		request, host, header, len(body), body, trailer)
	check(t, err)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	check(t, err)
	defer resp.Body.Close()

	if resp.StatusCode != status {
		t.Errorf("%s with %q and %q: %s, want %d", request, header, trailer, resp.Status, status)
	}
}

func TestDigestInEachForm(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})
	const abc = "Content-Digest: sha-256=:ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0"
	const announced, padded = "Trailer: content-digest\r\n", abc + "=:\r\n"

	for name, tt := range map[string]struct{ header, trailer string }{
		"parameters": {header: abc + `=:;a=1;b="x\", md5=y", unixsum=:AQ==:;c` + "\r\n"},
		"trailer":    {announced, padded},
		"unpadded":   {header: abc + ":\r\n"},
	} {
		h.sendChunked("PUT "+h.link+"/"+name, tt.header, "abd", tt.trailer, 400)
		h.sendChunked("PUT "+h.link+"/"+name, tt.header, "abc", tt.trailer, 201)
	}

	h.sendChunked("PUT "+h.link+"/unannounced", "", "abd", padded, 400)
	body, kind := form("", "form", "abc")
	h.sendChunked("POST "+h.link, announced+"Content-Type: "+kind+"\r\n", body.String(), padded, 400)
	w.holds("/in", "parameters", "abc", "trailer", "abc", "unpadded", "abc")
}

func TestLinkNeverRedirects(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})

	for target, status := range map[string]int{
		"LINK/./a": 201, "LINK/b/.//./c": 201, "/LINK/d": 201, "/.LINK/e": 201,
		"LINK/f/.": 400, "LINK/f/../g": 400, "LINK/../../g": 400, "/x/..LINK/g": 400,
	} {
		h.sendChunked("PUT "+strings.Replace(target, "LINK", h.link, 1), "", "x", "", status)
	}
	w.holds("/in", "a", "x", "b/c", "x", "d", "x", "e", "x")
}

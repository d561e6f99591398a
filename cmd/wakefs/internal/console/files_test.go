package console_test

import (
	"bytes"
	"fmt"
	"html"
	"io"
	"math/rand/v2"
	"mime/multipart"
	"net"
	"net/http"
	"regexp"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// form returns that of an upload, with pairs of a name and content.
func form(folder string, files ...string) (body *bytes.Buffer, contentType string) {
	body = new(bytes.Buffer)
	m := multipart.NewWriter(body)
	if folder != "" {
		_ = m.WriteField("folder", folder)
	}
	for i := 0; i < len(files); i += 2 {
		part, _ := m.CreateFormFile("file", files[i]) // a buffer cannot fail
		_, _ = io.WriteString(part, files[i+1])
	}
	_ = m.Close()
	return body, m.FormDataContentType()
}

func noise(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
}

func transfers(w *world) {
	t, v, large := w.t, w.admin, noise(5<<20)
	const page = `<html><script>alert(1)</script>`
	body, kind := form("", "large", large, "empty", "", `a "b".html`, page)
	v.send("POST", "/upload/new/folder", body, "Content-Type", kind).want(t, 303, "")
	v.get("/files/new/folder").want(t, 200, "3 files uploaded")
	if r := v.get("/download/new/folder/large"); r.text != large {
		t.Errorf("the download has %d bytes, or other ones", len(r.text))
	}
	v.send("GET", "/download/new/folder/large", nil, "Range", "bytes=4194300-4194310").want(t, 206, large[4194300:4194311])
	h := v.get("/download/new/folder/a%20%22b%22.html").want(t, 200, page).Header
	if h.Get("Content-Type") != "application/octet-stream" || h.Get("X-Content-Type-Options") != "nosniff" ||
		!strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox;") || h.Get("Content-Disposition") != `attachment; filename="a \"b\".html"` {
		t.Errorf("a page is served with %q", h)
	}
	body, kind = form("", "large", "other")
	v.send("POST", "/upload/new/folder", body, "Content-Type", kind).want(t, 409, "already exists")
	v.post("/put/new/folder/large?check=5", "").want(t, 200, `"exists":"5.0`)
	v.post("/put/new/folder/large/x?check=5", "").want(t, 200, "is not a folder")
	v.post("/put/new/huge?check=99000000000", "").want(t, 200, "up to 16 GiB")

	v.post("/put/new/folder/large?replace=yes", "small").want(t, 204, "")
	v.post("/restore/.past/deleted/new/folder/large?to=/new/folder/large", "").want(t, 200, "Replace /new/folder/large?")
	v.post("/restore/.past/deleted/new/folder/large?to=/new/folder/large", "confirmed=yes&replace=yes").want(t, 303, "")
	shared := regexp.MustCompile(`id="copy"[^>]*>([^<]*)`).FindStringSubmatch(v.post("/share/new/folder/large", "for=1h").text)
	resp, err := http.Get(html.UnescapeString(shared[1]))
	check(t, err)
	defer resp.Body.Close()
	if b, err := io.ReadAll(resp.Body); err != nil || string(b) != large {
		t.Errorf("the link to the restored file gives %d bytes, %v", len(b), err)
	}
	v.post("/history/quota", "folder=/new&size=6MiB").want(t, 303, "")
	v.post("/put/new/more", large).want(t, 507, "quota exceeded")
	v.post("/delete/new", "confirmed=yes").want(t, 303, "")
	v.get("/files/new/folder/large").want(t, 200, "This file has been deleted")
}

// brokenUploads cuts connections in the middle of a file, which must leave neither a name nor data.
func brokenUploads(w *world) {
	t := w.t
	w.write(0, "/old", "old", 0o644)
	shards := func() uint64 { return ask[admin.Status](w, "status", nil).Disks[0].Shards }
	body, kind := form("", "new", noise(10<<20))
	for target, kind := range map[string]string{"/put/a/b/new": "", "/put/old?replace=yes": "", "/upload/a": kind} {
		before := shards()
		c, err := net.Dial("tcp", strings.TrimPrefix(w.node.ConsoleURL(), "http://"))
		check(t, err)
		_, err = fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: %s\r\nCookie: %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s",
			target, c.RemoteAddr(), w.admin.cookie, kind, body.Len(), body.Bytes()[:9<<20])
		check(t, err)
		check(t, c.(*net.TCPConn).CloseWrite())
		answer, err := io.ReadAll(c)
		check(t, c.Close())
		if err != nil || bytes.HasPrefix(answer, []byte("HTTP/1.1 20")) || bytes.HasPrefix(answer, []byte("HTTP/1.1 30")) {
			t.Errorf("%s is answered with %.40q, %v", target, answer, err)
		}
		testkit.Until(t, "the shards of "+target+" are deleted", func() bool { return shards() <= before })
	}
	w.admin.get("/files/a").want(t, 404, "")
	w.admin.get("/download/old").want(t, 200, "old")
}

// pages goes through a folder, which must show each name once, on light pages.
func pages(w *world) {
	dir, err := w.files.MkdirAll(w.t.Context(), cred(0), "/many", 0o755)
	check(w.t, err)
	const names = 250
	for i := range names {
		name := fmt.Sprintf("n%03d%s", i, strings.Repeat("\xff<", i/2))
		_, err := w.files.Make(w.t.Context(), cred(0), &fs.Create{Parent: dir.Ino, Name: name, Mode: fs.ModeRegular | 0o644})
		check(w.t, err)
	}
	check(w.t, w.files.Meta().Sync(w.t.Context()))
	seen := 0
	for next := []string{"", ""}; next != nil; {
		r := w.admin.get("/files/many"+html.UnescapeString(next[1])).want(w.t, 200, fmt.Sprintf("<bdi>n%03d", seen))
		seen += strings.Count(r.text, "<tr id=")
		next = regexp.MustCompile(`href="([^"]*)" rel="next"`).FindStringSubmatch(r.text)
		if len(r.text) > 80_000 { // the script and the styles take the rest of 150 kB
			w.t.Errorf("a page has %d bytes", len(r.text))
		}
	}
	if r := w.admin.get("/files/many?from=n001").want(w.t, 200, "<bdi>n001<"); seen != names || strings.Contains(r.text, "<bdi>n000") {
		w.t.Errorf("the pages have %d names of %d, or a jump begins too early", seen, names)
	}
}

package console_test

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

var linkUses = map[string]use{
	"GET /links/{path...}":        {accountWriter, "/links/home/in", "", 200},
	"POST /links/{path...}":       {accountWriter, "/links/home/in", "for=1d&size=1MiB&files=1", 200},
	"POST /remove-link/{path...}": {accountWriter, "/remove-link/home/in", "name=unknown", 404},
	"GET /drop/{link}":            {nobody, "/drop/aaaaaaaa-wrong", "", 403},
	"GET /drop/{link}/{name...}":  {nobody, "/drop/aaaaaaaa-wrong/", "", 403},
	"POST /drop/{link}":           {nobody, "/drop/aaaaaaaa-wrong", "", 403},
	"POST /drop/{link}/{$}":       {nobody, "/drop/aaaaaaaa-wrong/", "", 403},
	"DELETE /drop/{link}":         {nobody, "/drop/aaaaaaaa-wrong", "", 403},
	"PUT /drop/{link}":            {nobody, "/drop/aaaaaaaa-wrong", "text", 403},
	"PUT /drop/{link}/{name...}":  {nobody, "/drop/aaaaaaaa-wrong/file", "text", 403},
}

// A holder has an upload link, and no login.
type holder struct {
	visitor
	id, link string
}

func (w *world) tryLink(q admin.LinkRequest) (admin.UploadLink, error) {
	if q.Life == 0 {
		q.Life = time.Hour
	}
	if q.MaxBytes == 0 {
		q.MaxBytes = 1 << 40
	}
	if q.MaxFiles == 0 {
		q.MaxFiles = 1000
	}
	q.Create = true
	return admin.AddLink.Call(w.t.Context(), w.api, q)
}

func (w *world) addLink(folder string, q admin.LinkRequest) *holder {
	w.t.Helper()
	q.Folder = []byte(folder)
	l, err := w.tryLink(q)
	check(w.t, err)
	return &holder{visitor{w: w}, l.ID, strings.TrimPrefix(l.URL, w.node.ConsoleURL())}
}

func (h *holder) upload(name, text string, headers ...string) response {
	h.w.t.Helper()
	return h.send("PUT", h.link+"/"+name, strings.NewReader(text), headers...)
}

// begin starts an upload, and returns when the node reads its body, or has refused it. end sends
// the rest, and returns the status.
func (h *holder) begin(name, text string) (end func(rest string) int) {
	body, sender := io.Pipe()
	req, err := http.NewRequestWithContext(h.w.t.Context(), "PUT", h.w.node.ConsoleURL()+h.link+"/"+name, body)
	check(h.w.t, err)
	req.Header.Set("Expect", "100-continue")

	status := make(chan int, 1)
	go func() {
		defer close(status)
		defer body.Close()
		transport := &http.Transport{ExpectContinueTimeout: testkit.Patience, DisableKeepAlives: true}
		if resp, err := transport.RoundTrip(req); err == nil {
			status <- resp.StatusCode
			resp.Body.Close()
		}
	}()

	_, _ = io.WriteString(sender, text) // the status shows a failure
	return func(rest string) int {
		_, _ = io.WriteString(sender, rest) // likewise
		sender.Close()
		return <-status
	}
}

// holds waits until the files below a folder are exactly these, as pairs of a path and its content.
func (w *world) holds(folder string, want ...string) {
	w.t.Helper()
	testkit.Eventually(w.t, "the content of "+folder, func() error {
		if got := w.contents(folder, ""); !slices.Equal(got, want) {
			return fmt.Errorf("it is %q, want %q", got, want)
		}
		return nil
	})
}

func (w *world) contents(folder, below string) (pairs []string) {
	dir, err := w.stat(path.Join(folder, below))
	check(w.t, err)
	entries, err := w.files.Meta().ReadDir(w.t.Context(), dir.Ino, "", 1000)
	check(w.t, err)
	for _, e := range entries {
		p := path.Join(below, e.Name)
		if e.Attr.IsDir() {
			pairs = append(pairs, w.contents(folder, p)...)
		} else if e.Attr.IsRegular() {
			text, err := w.files.ReadFile(w.t.Context(), e.Attr.Ino, 1<<30)
			check(w.t, err)
			pairs = append(pairs, p, string(text))
		}
	}
	return pairs
}

func (w *world) symlink(dir, name, target string) {
	w.t.Helper()
	parent, err := w.stat(dir)
	check(w.t, err)
	op := &fs.Create{Parent: parent.Ino, Name: name, Mode: fs.ModeSymlink | 0o777, Target: target}
	_, err = w.files.Make(w.t.Context(), cred(0), op)
	check(w.t, err)
	check(w.t, w.files.Meta().Sync(w.t.Context()))
}

func (w *world) rename(name, to string) {
	w.t.Helper()
	op := &fs.Rename{Parent: fs.RootIno, Name: name, NewParent: fs.RootIno, NewName: to}
	_, err := w.files.Rename(w.t.Context(), cred(0), op)
	check(w.t, err)
	check(w.t, w.files.Meta().Sync(w.t.Context()))
}

func TestUploadLinkRevealsAndReplacesNothing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := newWorld(t)
	ask[admin.User](w, "user.add", admin.UserRequest{Name: "ada"})
	h := w.addLink("/HIDDEN", admin.LinkRequest{User: "ada"})
	long := strings.Repeat("ü", 125) + ".pdf"
	for _, name := range []string{"a.tar.gz", "closed/f", "file", "folder/f", long} {
		w.write(0, "/HIDDEN/"+name, "old", 0o666)
	}
	w.write(0, "/outside/f", "old", 0o666)
	w.chmod("/outside", 0o777)
	w.chmod("/HIDDEN/closed", 0o700)
	w.symlink("/HIDDEN", "out", "/outside")
	w.symlink("/HIDDEN", "to-file", "/outside/f")

	for _, name := range []string{"a.tar.gz", "closed/f", "file/f", "folder", "free", "out/f", "out/g", "to-file", long} {
		h.upload(name+"?check=3", "").want(t, 204, "")
		if r := h.upload(name, "new").want(t, 201, ""); r.text != "Received "+name+" (3 bytes).\n" {
			t.Errorf("the response for %s is %q", name, r.text)
		}
	}
	for _, name := range []string{"%2e%2e/outside/g", "a%2F..%2F..%2Foutside%2Fg", "a%00", "", "a/", strings.Repeat("a/", 40) + "f"} {
		h.upload(name, "new").want(t, 400, "")
	}
	h.upload("/twice", "new", "Content-Type", "application/x-www-form-urlencoded").want(t, 201, "")
	if r := h.upload("esc%1b%5b2J", "new").want(t, 201, ""); strings.Contains(r.text, "\x1b") {
		t.Errorf("the response %q controls the terminal", r.text)
	}
	body, kind := form("/outside", "by form", "new")
	h.send("POST", h.link, body, "Content-Type", kind).want(t, 200, "Received 1 file.")

	w.holds("/outside", "f", "old")
	w.holds("/HIDDEN", "a (2).tar.gz", "new", "a.tar.gz", "old", "by form", "new", "closed/f", "old", "closed (2)/f", "new",
		"esc\x1b[2J", "new", "file", "old", "file (2)/f", "new", "folder/f", "old", "folder (2)", "new", "free", "new",
		"out (2)/f", "new", "out (2)/g", "new", "to-file (2)", "new", "twice", "new",
		strings.Repeat("ü", 123)+" (2).pdf", "new", long, "old")

	pages := h.get(h.link).want(t, 200, "Send files").text + h.get(h.link+"/free").want(t, 404, "").text
	w.rename("HIDDEN", "moved")
	w.symlink("/", "HIDDEN", "/outside")
	pages += h.upload("f", "new").want(t, 201, "").text
	w.holds("/outside", "f", "old")
	w.chmod("/moved", 0o500)
	pages += h.upload("f", "new").want(t, 403, "folder").text
	if strings.Contains(pages, "HIDDEN") || strings.Contains(pages, "moved") || strings.Contains(pages, "ada") {
		t.Errorf("the holder learns a name:\n%s", pages)
	}
	h.link = h.link[:len(h.link)-1]
	h.get(h.link).want(t, 403, "revoked")
}

func TestUploadLinkNeverReachesTheScripts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	refused := func(folders ...string) {
		t.Helper()
		for _, folder := range folders {
			if _, err := w.tryLink(admin.LinkRequest{Folder: []byte(folder)}); err == nil {
				t.Errorf("%s has got a link", folder)
			}
		}
	}
	refused("/", "/triggers", "/triggers/new/f", "/x/../triggers", "/.past", "/.past/deleted")
	if _, err := w.stat("/triggers/new"); err == nil {
		t.Error("a link that was refused has left a folder")
	}

	// The scripts move below the folders of links.
	above, at := w.addLink("/in", admin.LinkRequest{}), w.addLink("/in/code", admin.LinkRequest{})
	w.rename("triggers", "former")
	w.symlink("/", "triggers", "/in/code")
	refused("/triggers", "/in/code", "/in/code/f")
	at.upload("x.go", "code").want(t, 403, "")
	above.upload("code/x.go", "code").want(t, 201, "")

	w.rename("triggers", "former link")
	w.symlink("/", "triggers", "/in/missing")
	above.upload("missing/x.go", "code").want(t, 403, "")
	w.holds("/in", "code (2)/x.go", "code")
}

func TestUploadLinkHasItsUsersPresentRights(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := newWorld(t)
	ada, bob := w.addUser("name=ada&uid=1001&groups=lab:500"), w.addUser("name=bob")
	user := func(call string, q admin.UserRequest) {
		q.Name = "ada"
		ask[admin.User](w, call, q)
	}
	w.write(500, "/lab/old", "old", 0o644)
	w.chmod("/lab", 0o770)
	const terms = "for=1d&size=1MiB&files=100"
	bob.post("/links/lab", terms).want(t, 403, "bob may not add files")
	ada.post("/links/missing", terms).want(t, 404, "")
	h := &holder{visitor: visitor{w: w}, link: w.copied(ada.post("/links/lab", terms))}
	h.id = admin.LinkIDIn(h.link)

	ada.get("/links/").want(t, 200, h.id)
	bob.get("/links/").want(t, 200, "no links")
	bob.post("/remove-link/lab", "confirmed=yes&name="+h.id).want(t, 404, "")
	h.upload("first", "1").want(t, 201, "")
	w.holds("/lab", "first", "1", "old", "old")
	if a, err := w.stat("/lab/first"); err != nil || a.UID != 1001 {
		t.Errorf("the file belongs to %d: %v", a.UID, err)
	}

	// Each change comes while an upload is under way.
	refusedAfter := func(change func()) {
		t.Helper()
		end := h.begin("refused", "some")
		change()
		if status := end("more"); status != 403 {
			t.Errorf("the upload has ended with status %d", status)
		}
		h.upload("refused", "all").want(t, 403, "")
	}
	var set admin.UserRequest
	set.Groups = []string{}
	refusedAfter(func() { user("user.set", set) })
	set.Groups = []string{"lab"}
	user("user.set", set)
	refusedAfter(func() { user("user.suspend", admin.UserRequest{}) })
	user("user.resume", admin.UserRequest{})
	h.upload("second", "2").want(t, 201, "")
	refusedAfter(func() { user("user.remove", admin.UserRequest{}) })

	ada = w.addUser("name=ada&uid=1001&groups=lab:500")
	h.upload("refused", "all").want(t, 403, "")
	h, other := w.addLink("/lab", admin.LinkRequest{User: "ada"}), w.addLink("/lab", admin.LinkRequest{User: "ada"})
	refusedAfter(func() { ada.post("/remove-link/lab", "confirmed=yes&name="+h.id).want(t, 303, "") })
	h = other
	h.upload("third", "3").want(t, 201, "")
	refusedAfter(func() { ada.post("/account/links/revoke", "confirmed=yes").want(t, 303, "") })

	w.holds("/lab", "first", "1", "old", "old", "second", "2", "third", "3")
	if list := ask[[]admin.UploadLink](w, "link.list", nil); len(list) > 0 {
		t.Errorf("links that have ended are listed: %+v", list)
	}
}

func TestUploadLinkLimits(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.addLink("/expired", admin.LinkRequest{Life: 1}).upload("f", "x").want(t, 403, "expired")

	// Both uploads were admitted, and only one still fits.
	h := w.addLink("/bytes", admin.LinkRequest{MaxBytes: 10})
	h.upload("large", "12345678901").want(t, 413, "larger")
	h.upload("a", "1234", "Idempotency-Key", "k").want(t, 201, "")
	h.upload("a", "1234", "Idempotency-Key", "k").want(t, 200, "before")
	h.upload("a", "4321", "Idempotency-Key", "k").want(t, 422, "new key")
	h.upload("a", "12345", "Idempotency-Key", "k").want(t, 422, "new key")
	b, c := h.begin("b", "12"), h.begin("c", "12")
	if got := fmt.Sprint(b("34"), c("34")); got != "201 413" {
		t.Errorf("the uploads have ended with %s", got)
	}
	h.upload("d", "12", "Idempotency-Key", "k").want(t, 201, "")
	w.holds("/bytes", "a", "1234", "b", "1234", "d", "12")

	// Two links bring files of the same name, more than either takes.
	const limit = 15
	var sending sync.WaitGroup
	for range 2 {
		h := w.addLink("/files", admin.LinkRequest{MaxFiles: limit})
		for range 2 * limit {
			sending.Go(func() {
				if r := h.upload("new/same", "x", "Connection", "close"); r.StatusCode != 201 {
					r.want(t, 413, "no more files")
				}
			})
		}
	}
	sending.Wait()
	if got := w.contents("/files", ""); len(got)/2 != 2*limit {
		t.Errorf("the folder has %d files: %q", len(got)/2, got)
	}
}

// The uploads of two links stall, and hold all the memory for uploads.
func TestStalledUploadsDoNotStopOthers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := newWorld(t)
	ada := w.addUser("name=ada")
	var stalled []func(string) int
	for range 2 {
		h := w.addLink("/stalled", admin.LinkRequest{})
		for i := range 32 {
			stalled = append(stalled, h.begin(fmt.Sprint(i), strings.Repeat("x", 20<<10)))
		}
	}

	data := strings.Repeat("x", 2<<20)
	w.addLink("/other", admin.LinkRequest{}).upload("f", data).want(t, 201, "")
	ada.send("POST", "/put/home/ada/f", strings.NewReader(data)).want(t, 204, "")
	var ending sync.WaitGroup
	for _, end := range stalled {
		ending.Go(func() { end("") })
	}
	ending.Wait()

	h := w.addLink("/numerous", admin.LinkRequest{})
	stalled = nil
	for i := range 64 {
		stalled = append(stalled, h.begin(fmt.Sprint(i), "x"))
	}
	h.upload("more", "x").want(t, 429, "fewer at a time")
	for _, end := range stalled {
		if status := end(""); status != 201 {
			t.Errorf("an upload has ended with status %d", status)
		}
	}
	h.upload("more", "x").want(t, 201, "")
}

func TestUploadLinkTakesOnlyWholeFiles(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})

	// The digests of "abc".
	const md5, sha256 = "kAFQmDzST7DWlj99KOF/cg==", "ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0="

	for _, tt := range []struct {
		body, header, value string
		status              int
	}{
		{"abc", "Content-Range", "bytes 3-5/6", 400},
		{"abc", "Content-Range", "bytes 0-2/6", 400},
		{"abc", "Content-Range", "bytes 0-2/*", 400},
		{"abc", "Content-Encoding", "identity, gzip", 415},
		{"abc", "Content-Type", "multipart/form-data; boundary=x", 415},
		{"", "Authorization", "NTLM TlRMTVNTUAABAAAABoIIAAAAAAAAAAAAAAAAAAAAAAA=", 400},
		{"abd", "Content-MD5", md5, 400},
		{"", "Content-MD5", md5, 400},
		{noise(1 << 20), "Repr-Digest", "sha-256=:" + sha256 + ":", 400},
		{"abd", "Digest", "unixsum=1, SHA-256=" + sha256, 400},
		{"abc", "Content-MD5", "900150983cd24fb0d6963f7d28e17f72", 400},
		{"abc", "Content-Digest", "unixsum=:AQ==:", 400},
	} {
		h.upload("refused", tt.body, tt.header, tt.value).want(t, tt.status, "")
	}

	body, kind := form("", "refused", "abc")
	h.send("POST", h.link, body, "Content-Type", kind, "Content-Range", "bytes 3-5/6").want(t, 400, "whole file")
	const encoded = "--x\r\nContent-Disposition: form-data; name=f; filename=refused\r\n" +
		"Content-Transfer-Encoding: base64\r\n\r\nYWJj\r\n--x--\r\n"
	h.send("POST", h.link, strings.NewReader(encoded), "Content-Type", "multipart/form-data; boundary=x").want(t, 415, "")

	h.upload("a", "abc", "Content-Range", "bytes 0-2/3", "Content-Encoding", "identity").want(t, 201, "")
	h.upload("b", "abc", "Content-MD5", md5, "Content-Digest", "unixsum=:AQ==:, sha-256=:"+sha256+":").want(t, 201, "")
	w.holds("/in", "a", "abc", "b", "abc")
}

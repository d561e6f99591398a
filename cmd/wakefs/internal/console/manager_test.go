package console_test

import (
	"archive/zip"
	"fmt"
	"html"
	"io"
	iofs "io/fs"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// desk is ada's console, without JavaScript.
type desk struct {
	*world
	*visitor
}

func TestFileManager(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := newWorld(t)
	// All files of this test are as young as scratch files.
	ask[admin.History](w, "history.set", admin.HistoryRequest{On: true, MinAge: new(3600.0)})
	d := desk{w, w.logIn(w.addKey(admin.S3Key{Name: "ada", Buckets: []string{"home"}}))}
	for _, part := range []func(){
		d.sorting, d.searching, d.largeFolder, d.moving, d.wholeFolder, d.zipping, d.brokenZip,
		d.servingMedia, d.undoing, d.undoingInPart, d.usingTrash, d.withoutHistory,
	} {
		part()
	}
}

// commit proposes operations as a user, at a time or with 0 now.
func (d desk) commit(uid uint32, at int64, ops ...fs.Op) {
	d.t.Helper()
	tx := &fs.Tx{Cred: *cred(uid), Time: at, Ops: ops}
	tx.Cred.Process = fs.UnknownProcess
	_, err := d.files.Meta().Propose(d.t.Context(), tx, fs.Committed)
	check(d.t, err)
}

// lookup asks the metadata service, and returns zero for a path that is missing.
func (d desk) lookup(p string) fs.Attr {
	if p == "/" {
		return fs.Attr{Ino: fs.RootIno}
	}
	names := strings.Split(p[1:], "/")
	walk, err := d.files.Meta().Walk(d.t.Context(), &fs.WalkRequest{Names: names})
	check(d.t, err)
	if len(walk.Steps) <= len(names) {
		return fs.Attr{}
	}
	return walk.Steps[len(names)].Attr
}

// create creates empty inodes of ada's in a folder. A link leads to /secret.
func (d desk) create(dir string, mode uint32, names ...string) {
	parent, err := d.files.MkdirAll(d.t.Context(), cred(ada), dir, 0o755)
	check(d.t, err)
	var ops []fs.Op
	for _, name := range names {
		op := &fs.Create{Parent: parent.Ino, Name: name, Mode: mode}
		if mode&fs.ModeType == fs.ModeSymlink {
			op.Target = "/secret"
		}
		op.Ino, _, err = d.files.Meta().Alloc(d.t.Context())
		check(d.t, err)
		ops = append(ops, op)
	}
	d.commit(ada, 0, ops...)
}

func numberedNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("f", i))
	}
	return names
}

// describe returns all that an undo must bring back of a tree, except for the data.
func (d desk) describe(p string) string {
	a := d.lookup(p)
	text := fmt.Sprintf("%q %o %d:%d", p, a.Mode, a.UID, a.GID)
	if !a.IsDir() {
		return fmt.Sprintln(text, a.Size, a.Mtime)
	}
	list, err := d.files.Meta().ReadDir(d.t.Context(), a.Ino, "", 1000)
	check(d.t, err)
	for _, e := range list {
		text += "\n" + d.describe(path.Join(p, e.Name))
	}
	return text
}

func (d desk) same(what, got, want string) {
	d.t.Helper()
	if got != want {
		d.t.Errorf("%s is\n%s\nand not\n%s", what, got, want)
	}
}

func (d desk) lists(target, names string) response {
	d.t.Helper()
	r := d.get(target).want(d.t, 200, "")
	var got []string
	for _, m := range regexp.MustCompile(`<bdi>([^<]*)</bdi></a>`).FindAllStringSubmatch(r.text, -1) {
		got = append(got, m[1])
	}
	d.same(target, strings.Join(got, " "), names)
	return r
}

// act posts an action, and returns what presses the Undo button of its notice, or nil.
func (d desk) act(target, form string) (undo func() response) {
	d.t.Helper()
	page := d.get(d.post(target, form).want(d.t, 303, "").Header.Get("Location")).text
	notice, _, offered := strings.Cut(page, `id="undo"`)
	if !offered {
		return nil
	}
	notice = notice[strings.LastIndex(notice, "<form"):]
	fields := url.Values{}
	field := regexp.MustCompile(`name="(.*?)" value="(.*?)"`)
	for _, m := range field.FindAllStringSubmatch(notice, -1) {
		fields.Add(m[1], html.UnescapeString(m[2]))
	}
	action := regexp.MustCompile(`action="(.*?)"`).FindStringSubmatch(notice)[1]
	return func() response { return d.post(action, fields.Encode()) }
}

func (d desk) sorting() {
	for i, name := range []string{"b10.png", "Émile", "B9.png", "zoo/a"} {
		d.write(ada, "/home/sort/"+name, strings.Repeat("x", (i+1)%3), 0o644)
	}
	d.lists("/files/home/sort", "zoo B9.png b10.png Émile")
	d.lists("/files/home/sort?reverse=yes&skip=-1", "zoo Émile b10.png B9.png")
	d.lists("/files/home/sort?sort=size&reverse=yes&skip=99", "zoo B9.png b10.png Émile")
	d.lists("/files/home/sort?sort=time", "zoo B9.png Émile b10.png")
	next := d.get("/files/home/sort/b10.png?step=next").Header.Get("Location")
	d.same("the next image", next, "/files/home/sort/B9.png")
}

func (d desk) searching() {
	for _, name := range []string{"/secret/emil", "/home/closed/open/emil", "/home/roots/Emily"} {
		d.write(0, name, "SECRET", 0o644)
	}
	d.chmod("/home/closed", 0o744)
	d.chmod("/home/roots", 0o755)
	d.create("/home", fs.ModeSymlink|0o777, "link")
	d.lists("/files/?q=emil", "Émile Emily").want(d.t, 200, "may not look into 1 folder")
	d.get("/files/?q="+strings.Repeat("x", 256)).want(d.t, 400, "at most 255 bytes")
	page := d.get("/files/home/roots").want(d.t, 200, "data-fixed").text
	if strings.Contains(page, "/upload/") || strings.Contains(page, "/mkdir/") {
		d.t.Error("the folder of another user offers uploads")
	}
	d.create("/home/wide", fs.ModeDir|0o755, numberedNames(300)...)
	d.write(ada, "/home/wide/f99/needle", "", 0o644)
	d.lists("/files/home?q=needle", "").want(d.t, 200, "The search has stopped")
	if strings.Contains(d.lists("/files/home?q=needle&thorough=yes", "needle").text, "has stopped") {
		d.t.Error("a complete search says that it has stopped")
	}
}

func (d desk) largeFolder() {
	d.create("/home/large", fs.ModeRegular|0o644, numberedNames(5001)...)
	d.get("/files/home/large?sort=size").want(d.t, 200, "too large to sort").want(d.t, 200, "after=f")
	d.lists("/files/home/large?after=f997", "f998 f999")
	d.lists("/files/home/large?thorough=yes&skip=4999", "f4999 f5000")
	d.get("/files/home/large?q=f").want(d.t, 200, "stopped after 200 results")
}

func (d desk) moving() {
	d.create("/home/from", fs.ModeRegular|0o644, "a%", "b\xff", "taken")
	d.create("/home/to", fs.ModeRegular|0o644, "taken")
	before := d.describe("/home/from")
	d.post("/move/home/from", "item=a%2525&item=taken&to=/home/to").want(d.t, 409, "/home/to/taken")
	d.post("/move/home/from", "item=taken&to=/home/roots").want(d.t, 403, "")
	d.post("/move/home", "item=from&to=/home/from").want(d.t, 400, "into itself")
	d.post("/move/home/from", "item=taken&open=/secret").want(d.t, 403, "")
	for _, form := range []string{"selection=", "item=", "item=.", "item=../to", "item=%25"} {
		d.post("/delete/home/from", form+"&confirmed=yes").want(d.t, 400, "")
	}
	d.same("the folder after refusals", d.describe("/home/from"), before)
	undo := d.act("/move/home/from", "item=a%2525&item=b%25FF&to=/home/to")
	d.lists("/files/home/from", "taken")
	undo().want(d.t, 303, "")
	d.same("the folder after an undo", d.describe("/home/from"), before)
}

func (d desk) wholeFolder() {
	whole := func(dir string) string {
		box := regexp.MustCompile(`name="whole" value="(\d+)"`)
		return "item=f0&confirmed=yes&whole=" + box.FindStringSubmatch(d.get("/files" + dir).text)[1]
	}
	d.create("/home/pages", fs.ModeRegular|0o644, numberedNames(120)...)
	stale := whole("/home/pages")
	d.create("/home/pages", fs.ModeRegular|0o644, "unseen")
	before := d.describe("/home/pages")
	d.post("/delete/home/pages", stale).want(d.t, 400, "has changed since")
	undo := d.act("/delete/home/pages", whole("/home/pages"))
	d.lists("/files/home/pages", "")
	undo().want(d.t, 303, "")
	d.same("the folder after an undo", d.describe("/home/pages"), before)

	d.act("/delete/home/large/f5000", "confirmed=yes")
	d.act("/move/home/large", whole("/home/large")+"&to=/home/to")
	d.lists("/files/home/large", "")
}

func (d desk) zipping() {
	d.write(ada, "/home/zip/sub/größe", "text", 0o644)
	d.write(0, "/home/zip/private", "SECRET", 0o600)
	d.create("/home/zip", fs.ModeDir|0o755, "empty", `..\up`)
	d.create("/home/zip", fs.ModeFIFO|0o644, "pipe")
	archive := d.post("/zip/home", "item=zip&item=zip/sub&item=link&item=closed").text
	z, err := zip.NewReader(strings.NewReader(archive), int64(len(archive)))
	check(d.t, err)
	got := ""
	for _, f := range z.File {
		got += f.Name + " "
		if !f.Mode().IsDir() {
			content, err := iofs.ReadFile(z, f.Name)
			check(d.t, err)
			got += fmt.Sprintf("%s %s\n", f.Mode(), content)
		}
	}
	d.same("the archive", got, `closed/ link Lrwxrwxrwx /secret
zip/ zip/empty/ zip/sub/ zip/sub/größe -rw-r--r-- text
NOT-INCLUDED.txt -rw-r--r-- This archive lacks 4 items:

"closed": you may not read it
"zip/..\\up": on Windows its name would lead out of the folder
"zip/pipe": it is a pipe, a socket or a device
"zip/private": you may not read it

`)
	d.get("/zip/home/zip/private").want(d.t, 403, "")
}

// brokenZip truncates a file while it is sent.
func (d desk) brokenZip() {
	d.create("/home/zip", fs.ModeRegular|0o644, "huge")
	ino := d.lookup("/home/zip/huge").Ino
	d.commit(ada, 0, &fs.SetAttr{Ino: ino, Set: fs.SetSize, Size: 4 << 30})
	target := d.node.ConsoleURL() + "/zip/home/zip/huge"
	req, err := http.NewRequestWithContext(d.t.Context(), "GET", target, nil)
	check(d.t, err)
	req.Header.Set("Cookie", d.cookie)
	resp, err := http.DefaultTransport.RoundTrip(req)
	check(d.t, err)
	defer resp.Body.Close()
	d.commit(ada, 0, &fs.SetAttr{Ino: ino, Set: fs.SetSize})
	d.get("/download/home/zip/huge").want(d.t, 200, "") // the console learns of the change
	if n, err := io.Copy(io.Discard, resp.Body); err == nil {
		d.t.Errorf("the download ends well, after %d bytes", n)
	}
}

func (d desk) servingMedia() {
	const script = "<html><script>alert(1)</script>"
	for name, content := range map[string]string{"a.mp4": script, "a.pdf": script, "a.svg": "<svg/>"} {
		d.write(ada, "/home/media/"+name, content, 0o644)
		d.get("/media/home/media/"+name).want(d.t, 400, "download it instead")
	}
	for head, want := range map[string]string{"%PDF-": "application/pdf", "<b>\x00ftyp": "video/mp4"} {
		d.write(ada, "/home/media/a.html", head+script, 0o644)
		h := d.send("GET", "/media/home/media/a.html", nil, "Range", "bytes=1-").want(d.t, 206, "").Header
		d.same("the type", h.Get("Content-Type")+h.Get("X-Content-Type-Options"), want+"nosniff")
		policy := h.Get("Content-Security-Policy")
		if !strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "script") {
			d.t.Errorf("%s has the policy %s", want, policy)
		}
	}
}

func (d desk) undoing() {
	const dir = "/home/undo"
	for i, name := range []string{"x", "x", "x~1", "PROGRA~1/y", "old", "was-folder/z"} {
		d.post("/put"+dir+"/"+name+"?replace=yes", fmt.Sprint("version", i)).want(d.t, 204, "")
	}
	d.act("/delete"+dir, "item=old&item=was-folder&confirmed=yes")
	d.create(dir, fs.ModeRegular|0o400, "was-folder", strings.Repeat("n", 255))
	d.create(dir, fs.ModeDir|0o500, "empty")
	d.create(dir, fs.ModeSymlink|0o777, "link")
	d.create(dir, fs.ModeFIFO|0o640, "pipe")
	before := d.describe(dir)
	d.post("/delete"+dir, "").want(d.t, 200, "Delete “undo”?").want(d.t, 200, "You can undo this.")
	for _, items := range []string{"item=undo/was-folder&item=undo/empty", "item=undo", "item=undo"} {
		undo := d.act("/delete/home", items+"&confirmed=yes")
		if d.lookup(dir+"/empty").Ino != 0 {
			d.t.Error("nothing was deleted")
		}
		undo().want(d.t, 303, "")
		d.same("the folder after an undo of "+items, d.describe(dir), before)
	}
	d.get("/download"+dir+"/x").want(d.t, 200, "version1")
	undo := d.act("/delete"+dir+"/x", "confirmed=yes")
	d.post("/put"+dir+"/x", "later work").want(d.t, 204, "")
	undo().want(d.t, 409, "othing was restored")
	d.get("/download"+dir+"/x").want(d.t, 200, "later work")
}

func (d desk) undoingInPart() {
	d.create("/home/part/cache", fs.ModeRegular|0o644, "a", "b")
	d.write(0, "/home/part/private", "SECRET", 0o600)
	d.write(0, "/home/part/public", "text", 0o644)
	cache := d.lookup("/home/part/cache")
	d.commit(0, 0, &fs.SetAttr{Ino: cache.Ino, Set: fs.SetFlags, Flags: fs.NoDump})
	d.post("/delete/home/part/cache/a", "").want(d.t, 200, "You cannot undo this.")
	if d.act("/delete/home/part/cache/a", "confirmed=yes") != nil {
		d.t.Error("an undo is offered for a file that the trash lacks")
	}
	d.post("/delete/home", "item=part&item=roots&confirmed=yes").want(d.t, 403, "othing was deleted")
	d.admin.post("/history/quota", "folder=/home/part&files=100").want(d.t, 303, "")
	d.post("/delete/home/part", "").want(d.t, 200, "will not keep 2 items").
		want(d.t, 200, "may not read 1 item").lacks(d.t, "would own")
	d.act("/delete/home/part", "confirmed=yes")().want(d.t, 200, "but not 3 items")
	d.lists("/files/home/part", "public")
}

func (d desk) usingTrash() {
	d.create("/home/bin/dir", fs.ModeRegular|0o644, "early", "late")
	d.create("/home/bin", fs.ModeRegular|0o644, "file")
	d.write(0, "/home/bin/private", "SECRET", 0o600)
	dir := d.lookup("/home/bin/dir")
	d.commit(ada, dir.Mtime-60e9, &fs.Unlink{Parent: dir.Ino, Name: "early"})
	d.act("/delete/home/bin/dir", "confirmed=yes")
	d.chmod("/home/bin", 0o700) // the trash begins another folder
	d.act("/delete/home/bin", "item=file&item=private&confirmed=yes")
	page := d.lists("/trash/home/bin", "file dir").text
	item := "item=" + regexp.MustCompile(`value="(home/bin~\d+/dir)"`).FindStringSubmatch(page)[1]
	d.post("/restore/.past/deleted", item).want(d.t, 200, "Also restore 1 item")
	d.act("/restore/.past/deleted", item+"&confirmed=yes")
	d.lists("/files/home/bin/dir", "late")
	d.lists("/trash/home/bin", "file early")
	d.post("/restore/.past/deleted/home/bin/private", "").want(d.t, 403, "")

	d.admin.post("/delete/", "item=secret&item=home/roots/Emily&confirmed=yes").want(d.t, 303, "")
	d.lists("/trash/?q=e*y&thorough=yes", "early")
	d.post("/restore/.past/deleted", "item=home/roots").want(d.t, 403, "")
	d.post("/restore/.past/deleted", "item=secret").want(d.t, 403, "")
}

func (d desk) withoutHistory() {
	before := d.describe("/home/sort")
	ask[admin.Snapshot](d.world, "snapshot.create", admin.SnapshotRequest{Name: []byte("kept")})
	ask[admin.History](d.world, "history.set", admin.HistoryRequest{})
	d.refresh()
	d.post("/delete/home/sort", "").want(d.t, 200, "cannot be undone")
	if d.act("/delete/home/sort", "confirmed=yes") != nil {
		d.t.Error("an undo is offered without history")
	}
	d.act("/restore/.past/kept/home/sort", "")
	d.same("the folder from the snapshot", d.describe("/home/sort"), before)
}

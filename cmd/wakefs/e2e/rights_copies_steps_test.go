package e2e

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	posixacl "github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// This file has the steps of TestCopiesPassBarriers.

// A copySite is the node that all seeds share.
type copySite struct {
	n        *testNode
	api      *wire.Admin
	s3       map[uint32]*s3test.Client // by user
	browsers map[uint32]*http.Client
}

// ordersScript does to the secret of a case what the order's name ends with.
const ordersScript = `
	text, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	top := string(text)
	switch e.Name[len(e.Name)-2:] {
	case "rm":
		return c.Remove(top + "/a/b/f")
	case "rr":
		return c.RemoveAll(top + "/a/b")
	case "mv":
		return c.Rename(top+"/a/b/f", top+"/c/f")
	}
	return c.Truncate(top+"/a/b/f", 0)`

func newCopySite(t *testing.T) *copySite {
	n := startNode(t, "--s3", testkit.Addr(t), "--web", testkit.Addr(t))
	s := &copySite{n, admin.Dial(admin.Socket(n.data)), map[uint32]*s3test.Client{}, map[uint32]*http.Client{}}
	t.Cleanup(func() { s.api.Close() })
	err := errors.Join(os.Chmod(n.dir, 0o755), os.Mkdir(n.path("cases"), 0o755), os.Mkdir(n.path("orders"), 0o755))
	if err != nil {
		t.Fatal(err)
	}
	n.ok("history", "on", "--min-age", "0s")
	n.deploy("orders", handler("//wake:on arrive /orders/*", ordersScript))

	for uid, ids := range map[uint32]string{0: "0:0", colleague: fmt.Sprintf("%d:%[1]d:%d:%d", colleague, teamA, teamB)} {
		key := jsonOf[admin.NewS3Key](n, "s3", "key", "add", fmt.Sprint("key", uid), "--user", ids, "--all-buckets")
		jar, _ := cookiejar.New(nil) // it cannot fail without options
		stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		s.s3[uid], s.browsers[uid] = s3test.New(key.Endpoint, key.ID, key.Secret), &http.Client{Jar: jar, CheckRedirect: stay}
		status, err := s.post(uid, "/login", url.Values{"key": {key.ID}, "secret": {key.Secret}})
		if err != nil || status != http.StatusSeeOther {
			t.Fatalf("user %d cannot log in: %d, %v", uid, status, err)
		}
	}
	return s
}

func (s *copySite) post(uid uint32, target string, form url.Values) (status int, err error) {
	res, err := s.browsers[uid].PostForm("http://"+s.n.flag("--web")+target, form)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	page, err := io.ReadAll(res.Body)
	if res.StatusCode >= 500 {
		err = fmt.Errorf("%s: %s", res.Status, page)
	}
	return res.StatusCode, err
}

// awaitMount waits until the function is idle, and the kernel has seen all changes.
func (c *copyCase) awaitMount() {
	_, err := admin.Call[admin.None](c.n.t.Context(), c.api, string(admin.AwaitIdle), admin.WaitRequest{Timeout: timeout})
	c.check(err)
}

// A copyWay is how a secret gets a new name or returns to its old one.
type copyWay struct {
	name              string
	prepare, takeAway func(*copyCase) // may be nil
	bringBack         func(*copyCase) (succeeded bool)
	exact             bool // without a change, root gets the same permissions
	reports           bool
}

var copyWays = []copyWay{
	{"undo of a deletion", nil, anyOf((*copyCase).remove, (*copyCase).removeFolder), (*copyCase).undo, true, true},
	{"undo of a write", (*copyCase).mayLink, anyOf((*copyCase).overwrite, (*copyCase).save, (*copyCase).moveOver),
		(*copyCase).undo, true, true},
	{"undo of a call", nil, (*copyCase).call, (*copyCase).undo, true, true},
	{"Restore from the trash", (*copyCase).chooseActor, anyOf((*copyCase).remove, (*copyCase).removeFolder),
		func(c *copyCase) bool { return c.restore("deleted") }, true, false},
	{"Restore from a snapshot", (*copyCase).chooseActor, (*copyCase).snapshotAndLose, (*copyCase).restoreSnapshot, true, false},
	{"S3 copy", (*copyCase).prepareBucket, nil, (*copyCase).copyObject, false, false},
	{"S3 rename of an upload", (*copyCase).upload, nil, func(c *copyCase) bool { return c.copyTo("a/b/renamed") }, true, false},
}

func anyOf(steps ...func(*copyCase)) func(*copyCase) {
	return func(c *copyCase) { oneOf(c.rng, steps...)(c) }
}

func (c *copyCase) rename(from, to string) {
	c.do(os.Rename(c.path(from), c.path(to)), "mv %s %s", from, to)
}

func (c *copyCase) remove() { c.do(os.Remove(c.path("a/b/f")), "rm a/b/f") }

// saveTwin moves the twin out of a/b, which is about to be removed.
func (c *copyCase) saveTwin() {
	c.rename(c.twin, "a/twin")
	c.b, c.twin = "", "a/twin"
}

func (c *copyCase) removeFolder() {
	c.saveTwin()
	c.do(os.RemoveAll(c.path("a/b")), "rm -r a/b")
}

// mayLink sometimes gives the secret a second name, in a folder that is open to nobody.
func (c *copyCase) mayLink() {
	if c.rng.IntN(4) == 0 {
		err := errors.Join(os.Mkdir(c.path("z"), 0o700), os.Link(c.path("a/b/f"), c.path("z/link")))
		c.do(err, "mkdir -m 700 z; ln a/b/f z/link")
	}
}

func (c *copyCase) overwrite() {
	c.live = "a/b/f"
	c.do(os.WriteFile(c.path(c.live), []byte("harmless"), 0), "echo harmless > a/b/f")
}

func (c *copyCase) save() {
	c.live = "a/b/f"
	c.makeLike("a/b/new", "harmless", c.live)
	c.rename("a/b/new", c.live)
}

func (c *copyCase) moveOver() {
	c.live, c.moved = "c/f", true
	c.makeFile(c.live, "harmless", teamA, 0o644)
	c.rename("a/b/f", c.live)
}

func (c *copyCase) call() {
	order := oneOf(c.rng, "rm", "rr", "mv", "mv", "tr")
	switch order {
	case "rr":
		c.saveTwin()
	case "mv":
		c.live, c.moved = "c/f", true
	case "tr":
		c.live = "a/b/f"
	}
	c.do(os.WriteFile(c.n.path("orders", fmt.Sprint(c.seed, order)), []byte(c.top), 0o644), "a function does %q", order)
	c.awaitMount()
}

func (c *copyCase) undo() bool {
	var report struct {
		Undone, Left int
		Outcomes     []struct{ Narrowed []string }
	}
	q := admin.UndoRequest{Path: []byte(c.top), Since: c.began, Overwritten: true, Calls: true}
	err := admin.Lines(c.n.t.Context(), c.api, string(admin.Undo), q, func(line []byte) error {
		report.Outcomes = nil
		err := json.Unmarshal(line, &report)
		for _, o := range report.Outcomes {
			c.narrowed = append(c.narrowed, o.Narrowed...)
		}
		return err
	})
	c.do(err, "wakefs undo --overwritten --calls: %d undone, %d left", report.Undone, report.Left)
	return report.Left == 0
}

// chooseActor sometimes lets the colleague act, who may then change everything.
func (c *copyCase) chooseActor() {
	if c.rng.IntN(3) == 0 {
		c.actor = colleague
		c.setEntry(userEntry(colleague, 7), "a", "a/b", "c", "a/b/f", c.twin)
	}
}

func (c *copyCase) snapshotAndLose() {
	c.do(os.Mkdir(c.n.path(".past", fmt.Sprint("s", c.seed)), 0o755), "mkdir .past/s%d", c.seed)
	anyOf((*copyCase).remove, (*copyCase).removeFolder, (*copyCase).overwrite, (*copyCase).save)(c)
}

func (c *copyCase) restoreSnapshot() bool {
	name := fmt.Sprint("s", c.seed)
	succeeded := c.restore(name)
	c.check(os.Remove(c.n.path(".past", name)))
	return succeeded
}

// restore restores the secret or its folder where it was, or the secret under another name.
func (c *copyCase) restore(from string) bool {
	item, form := "a/b/f", url.Values{"confirmed": {"yes"}}
	c.changed = c.changed || c.hasGuests
	switch {
	case c.live != "" || c.rng.IntN(4) == 0:
		to := oneOf(c.rng, "a/b/copy", "a/b/copy", "c/copy")
		form.Set("to", path.Join(c.top, to))
		c.changed = c.changed || path.Dir(to) != "a/b"
	case c.b != "a/b":
		item = oneOf(c.rng, item, "a/b")
	}
	status, err := c.post(c.actor, path.Join("/restore/.past", from, c.top, item), form)
	c.do(err, "user %d restores .past/%s/%s %s: %d", c.actor, from, item, form.Get("to"), status)
	return status == http.StatusSeeOther
}

// prepareBucket gives some folders a default ACL, as the console does.
func (c *copyCase) prepareBucket() {
	c.chooseActor()
	for _, dir := range []string{"a/b", "c"} {
		if c.rng.IntN(2) == 0 {
			mode, e := oneOf[uint32](c.rng, 0o775, 0o770, 0o700), c.anyParty(7)
			list := posixacl.FromMode(mode).With(e)
			c.do(unix.Setxattr(c.path(dir), posixacl.Default, list.Bytes(), 0), "setfacl -d --set %o,%s:7 %s", mode, partyText(e), dir)
		}
	}
	c.makeFile("c/other", "harmless", teamA, 0o664)
}

func (c *copyCase) upload() {
	c.prepareBucket()
	c.remove()
	_, err := c.s3[c.actor].OK(c.n.t.Context(), "PUT", c.top[1:]+"/a/b/f", []byte(secretText))
	c.do(err, "user %d uploads a/b/f", c.actor)
	c.awaitMount()
}

func (c *copyCase) copyObject() bool {
	name := oneOf(c.rng, "a/b/copy", "a/new/copy", "c/copy", "c/new/copy", "c/other")
	if name == "c/other" {
		c.writers = c.rightsTo(name) & rightsToWrite
	}
	return c.copyTo(name)
}

// copyTo copies the secret by S3, in one request or as a multipart upload.
func (c *copyCase) copyTo(name string) bool {
	key, source := path.Join(c.top[1:], name), []string{"X-Amz-Copy-Source", c.top + "/a/b/f"}
	send := func(method, query, body string, headers ...string) *s3test.Response {
		res, err := c.s3[c.actor].OK(c.n.t.Context(), method, key+query, []byte(body), headers...)
		c.do(err, "user %d: %s %s%s %v", c.actor, method, name, query, headers)
		return cmp.Or(res, &s3test.Response{})
	}
	if c.rng.IntN(3) > 0 {
		send("PUT", "", "", source...)
		return true
	}
	upload := "?uploadId=" + send("POST", "?uploads", "").Text("UploadId")
	etag := send("PUT", upload+"&partNumber=1", "", source...).Text("ETag")
	send("POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
		"</ETag></Part></CompleteMultipartUpload>")
	return true
}

// copyChanges are what may happen while the secret is away. Each does nothing if it does not fit.
var copyChanges = []func(*copyCase){
	(*copyCase).chmodFolder, (*copyCase).chownFolder, (*copyCase).changeEntry, (*copyCase).shareAll,
	(*copyCase).lowerShare, (*copyCase).lowerShare, (*copyCase).moveFolder, (*copyCase).remakeFolder,
	(*copyCase).chmodFile, (*copyCase).giveAway, (*copyCase).moveFile,
}

// present returns those of the names that are not empty.
func present(names ...string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

func (c *copyCase) folderToChange() string {
	c.changed = true
	return oneOf(c.rng, present("a", c.b, c.b, "c")...)
}

func (c *copyCase) chmodFolder() {
	dir, mode := c.folderToChange(), oneOf[uint32](c.rng, 0o755, 0o755, 0o750, 0o700)
	c.do(unix.Chmod(c.path(dir), mode), "chmod %o %s", mode, dir)
}

func (c *copyCase) chownFolder() {
	dir, uid, gid := c.folderToChange(), oneOf(c.rng, -1, -1, 5009), oneOf(c.rng, teamA, teamB)
	c.do(os.Chown(c.path(dir), uid, gid), "chown %d:%d %s", uid, gid, dir)
}

// changeEntry admits a guest to a folder, gives her a passage, or shuts her out.
func (c *copyCase) changeEntry() {
	c.setEntry(c.anyParty(oneOf[uint16](c.rng, 5, 1, 0)), c.folderToChange())
}

func (c *copyCase) shareAll() {
	c.changed = true
	c.setEntry(c.anyParty(7), present("a", c.b, c.twin, c.live)...)
}

// lowerShare lowers or ends the share on a and what belongs there.
func (c *copyCase) lowerShare() {
	if c.share.Perm == 0 {
		return
	}
	c.changed = true
	names := present("a", c.b, c.twin)
	if c.live != "" && !c.moved {
		names = append(names, c.live)
	}

	c.share.Perm = oneOf[uint16](c.rng, 5, 0)
	if c.share.Perm != 0 {
		c.setEntry(c.share, names...)
		return
	}
	for _, name := range names {
		_, list := c.stat(name)
		err := unix.Setxattr(c.path(name), posixacl.Access, list.Without(c.share).Bytes(), 0)
		c.do(err, "setfacl -x %s %s", partyText(c.share), name)
	}
}

func (c *copyCase) moveFolder() {
	if c.b != "a/b" || c.twin != "a/b/twin" {
		return
	}
	c.rename(c.b, "c/b")
	c.changed, c.b, c.twin = true, "c/b", "c/b/twin"
	if c.live == "a/b/f" {
		c.live = "c/b/f"
	}
}

func (c *copyCase) remakeFolder() {
	if c.b == "" {
		c.changed, c.b = true, "a/b"
		c.makeFolder(c.b)
	}
}

// hasSuccessor reports whether a file stands for the secret, so that its permissions count.
func (c *copyCase) hasSuccessor() bool { return c.live != "" && !c.moved }

func (c *copyCase) chmodFile() {
	if c.hasSuccessor() {
		c.changed = true
		mode := oneOf[uint32](c.rng, 0o600, 0o640, 0o644)
		err := errors.Join(unix.Chmod(c.path(c.live), mode), unix.Chmod(c.path(c.twin), mode))
		c.do(err, "chmod %o %s %s", mode, c.live, c.twin)
	}
}

func (c *copyCase) giveAway() {
	if c.hasSuccessor() {
		c.changed, c.givenAway = true, true
		err := errors.Join(os.Chown(c.path(c.live), 5002, -1), os.Chown(c.path(c.twin), 5002, -1))
		c.do(err, "chown 5002 %s %s", c.live, c.twin)
	}
}

// moveFile moves the file that stands for the secret to c, or gives it a second name there.
func (c *copyCase) moveFile() {
	_, err := os.Lstat(c.path("c/f"))
	if !c.hasSuccessor() || err == nil {
		return
	}
	c.changed = true
	if c.rng.IntN(2) == 0 {
		c.do(os.Link(c.path(c.live), c.path("c/f")), "ln %s c/f", c.live)
		return
	}
	c.rename(c.live, "c/f")
	c.live = "c/f"
}

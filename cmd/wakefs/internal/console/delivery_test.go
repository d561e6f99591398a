package console_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// stage sends pairs of a path and its content for a delivery.
func (h *holder) stage(delivery string, files ...string) {
	h.w.t.Helper()
	for i := 0; i < len(files); i += 2 {
		h.upload(files[i], files[i+1], "Wakefs-Delivery", delivery, "Idempotency-Key", fmt.Sprint(i)).want(h.w.t, 202, "")
	}
}

func (h *holder) end(delivery string, files int) response {
	h.w.t.Helper()
	return h.post(h.link, fmt.Sprint("files=", files), "Wakefs-Delivery", delivery)
}

func (h *holder) deliver(delivery string, files ...string) {
	h.w.t.Helper()
	h.stage(delivery, files...)
	h.end(delivery, len(files)/2).want(h.w.t, 200, "Received")
}

func (h *holder) hasCounted(files, bytes int64) {
	h.w.t.Helper()
	for _, l := range ask[[]admin.UploadLink](h.w, "link.list", nil) {
		if l.ID == h.id && (l.Files != files || l.Bytes != bytes) {
			h.w.t.Errorf("the link counts %d files and %d bytes, want %d and %d", l.Files, l.Bytes, files, bytes)
		}
	}
}

func TestDeliveryAppearsTogether(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ask[admin.User](w, "user.add", admin.UserRequest{Name: "ada"})
	h := w.addLink("/in", admin.LinkRequest{User: "ada"})
	large := noise(5 << 20)

	h.stage("1", "run.d/done", "", "run.d/raw/data", large, "a.csv", "1")
	h.upload("a.csv", "1", "Wakefs-Delivery", "1", "Idempotency-Key", "4").want(t, 200, "before")
	h.upload("a.csv", "2", "Wakefs-Delivery", "1", "Idempotency-Key", "4").want(t, 422, "")
	h.end("1", 4).want(t, 409, "missing")
	h.end("other", 1).want(t, 409, "missing")
	w.addLink("/elsewhere", admin.LinkRequest{}).end("1", 3).want(t, 409, "missing")
	w.holds("/in")
	if page := w.admin.get("/files/").want(t, 200, "").text; strings.Contains(page, fs.UploadDir) {
		t.Error("the console lists the files that wait")
	}

	h.end("1", 3).want(t, 200, "Received 3 files.")
	h.end("1", 3).want(t, 200, "before")
	h.deliver("2", "run.d/done", "2", "new/f", "2", "a.csv", "2", "a.csv.md5", "2", "b.tar.gz?modified=1000", "2")
	h.deliver("3", "image.jpg", "first", "image.jpg", "second", "x/y", "file", "x/y/z", "below")
	w.holds("/in", "a (2).csv", "2", "a (2).csv.md5", "2", "a.csv", "1", "b (2).tar.gz", "2",
		"image (2).jpg", "second", "image.jpg", "first", "new/f", "2",
		"run (2).d/done", "2", "run.d/done", "", "run.d/raw/data", large, "x/y/z", "below", "x/y (2)", "file")
	w.holds(fs.UploadDir)

	folder, err := w.stat("/in")
	check(t, err)
	a, err := w.stat("/in/b (2).tar.gz")
	check(t, err)
	link, err := w.files.Meta().GetXattr(t.Context(), a.Ino, "user.wakefs.link")
	if a.UID != folder.UID || a.Mode&0o777 != 0o644 || a.Mtime != 1e9 || string(link) != h.id || err != nil {
		t.Errorf("the file is %+v, from the link %q: %v", a, link, err)
	}
}

func TestFormIsADelivery(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})
	h.upload("a.md5", "old").want(t, 201, "")

	body, kind := form("", "a.csv", "new", "a.md5", "new")
	whole := body.Bytes()
	h.send("POST", h.link, bytes.NewReader(whole[:len(whole)-20]), "Content-Type", kind).want(t, 400, "broke off")
	h.send("POST", h.link, bytes.NewReader(whole), "Content-Type", kind, "Content-MD5", "kAFQmDzST7DWlj99KOF/cg==").want(t, 400, "")
	h.hasCounted(1, 3)

	h.send("POST", h.link, bytes.NewReader(whole), "Content-Type", kind, "Accept", "text/html").want(t, 200, "<strong>Received 2 files.")
	w.holds("/in", "a (2).csv", "new", "a (2).md5", "new", "a.md5", "old")
	w.holds(fs.UploadDir)
}

func TestUnfinishedDeliveriesAreBounded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	sweep := func(later time.Duration) {
		clock := func() int64 { return time.Now().Add(later).UnixNano() }
		check(t, console.NewUploadLinks(console.Options{Meta: w.files.Meta(), Clock: clock}).Sweep(t.Context()))
	}

	h := w.addLink("/in", admin.LinkRequest{MaxBytes: 10, MaxFiles: 3})
	h.stage("1", "a", "1234", "b", "1234")
	h.upload("c", "123", "Wakefs-Delivery", "2").want(t, 413, "larger")
	h.stage("2", "c", "1")
	h.upload("d", "").want(t, 413, "no more files")

	h.send("DELETE", h.link, nil, "Wakefs-Delivery", "1").want(t, 204, "")
	sweep(23 * time.Hour)
	h.hasCounted(1, 1)
	sweep(25 * time.Hour)
	h.hasCounted(0, 0)
	h.end("2", 1).want(t, 409, "")

	// The folder's quota counts what waits for it.
	h = w.addLink("/in", admin.LinkRequest{})
	w.admin.post("/history/quota", "folder=/in&size=1MiB").want(t, 303, "")
	most := strings.Repeat("x", 600<<10)
	h.stage("1", "a", most)
	h.upload("b?check=614400", "", "Wakefs-Delivery", "2").want(t, 507, "")
	h.upload("c", most).want(t, 201, "")
	h.end("1", 1).want(t, 507, "")

	ask[admin.UploadLink](w, "link.remove", admin.LinkRequest{ID: h.id})
	h.end("1", 1).want(t, 403, "revoked")
	sweep(0)
	w.holds(fs.UploadDir)
	w.holds("/in", "c", most)
}

func TestDeliveryNeverReachesTheScripts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})
	h.stage("1", "code/x.go", "code")

	w.rename("triggers", "former")
	w.symlink("/", "triggers", "/in/code")
	h.end("1", 1).want(t, 403, "")
	w.holds("/in")
}

func TestSingleFilesStayInStepWithTheirMates(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})
	const days = 25 // more than are tried in order
	for day := range days {
		h.upload("orders.csv", fmt.Sprint(day+1)).want(t, 201, "")
		h.upload("orders.csv.sha256", fmt.Sprint(day+1)).want(t, 201, "")
	}

	got := w.contents("/in", "")
	for i := 0; i < len(got); i += 2 {
		stem := "orders (" + got[i+1] + ")"
		if got[i+1] == "1" {
			stem = "orders"
		}
		if got[i] != stem+".csv" && got[i] != stem+".csv.sha256" {
			t.Errorf("the file of day %s is %q", got[i+1], got[i])
		}
	}
}

func TestUploadLinkFitsNamesToLinux(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})
	long := strings.Repeat("字", 90)

	h.upload("u\u0308.txt", "1").want(t, 201, "")
	h.upload(long+"/"+long+".pdf", "2").want(t, 201, "")
	h.deliver("1", long+"a.txt", "3", long+"b.txt", "4")
	w.holds("/in", "\u00fc.txt", "1", long[:3*82]+" (2).txt", "4", long[:3*83]+".txt", "3", long[:3*85]+"/"+long[:3*83]+".pdf", "2")
}

func TestFullQuotaRevealsNoFolder(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.addLink("/in", admin.LinkRequest{})
	h.upload("known/f", "").want(t, 201, "")
	w.admin.post("/history/quota", "folder=/in&size=1GiB&files=6").want(t, 303, "")

	for h.upload("absent/f?check=0", "").StatusCode == 204 {
		h.upload("filler", "").want(t, 201, "")
	}
	h.upload("known/f?check=0", "").want(t, 507, "")
	h.upload("known/f", "").want(t, 507, "")
	h.upload("last", "").want(t, 201, "")
}

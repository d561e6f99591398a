package s3_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

const partSize = 5 << 20

type upload struct {
	id    string
	etags []string
}

func (w *world) upload(target string, parts ...string) *upload {
	w.t.Helper()
	u := &upload{id: w.want("200", "POST", target+"?uploads", "", "X-Amz-Meta-A", "1").Text("UploadId")}
	for i, part := range parts {
		res := w.want("200", "PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", target, i+1, u.id), part)
		u.etags = append(u.etags, res.Header.Get("ETag"))
	}
	return u
}

func (w *world) complete(want, target string, u *upload, headers ...string) *s3test.Response {
	w.t.Helper()
	var parts strings.Builder
	for i, etag := range u.etags {
		fmt.Fprintf(&parts, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, etag)
	}
	return w.want(want, "POST", target+"?uploadId="+u.id,
		"<CompleteMultipartUpload>"+parts.String()+"</CompleteMultipartUpload>", headers...)
}

// leftovers returns the paths below a folder.
func (w *world) leftovers(dir string) (paths []string) {
	for _, e := range must(w.meta.ReadDir(w.t.Context(), w.attr(dir).Ino, "", 100)) {
		paths = append(paths, dir+"/"+e.Name)
		if e.Attr.IsDir() {
			paths = append(paths, w.leftovers(dir+"/"+e.Name)...)
		}
	}
	return paths
}

func TestMultipartUpload(t *testing.T) {
	w := newWorld(t)
	w.chmod("/bkt", 0o777)
	user, other := w.as(accesskey.Key{UID: 7, AllBuckets: true}), w.as(accesskey.Key{UID: 8, AllBuckets: true})
	events, big := w.watch(allEvents), noise(1, partSize)
	u := user.upload("bkt/a/f", big, "end")
	events()
	w.lists()
	other.complete("403 AccessDenied", "bkt/a/f", u)
	user.complete("404 NoSuchUpload", "bkt/another", u)
	user.complete("400 InvalidPart", "bkt/a/f", &upload{u.id, []string{u.etags[1]}})
	user.complete("404 NoSuchKey", "bkt/a/f", u, "If-Match", "*")
	if other.want("200", "GET", "bkt?uploads", "").Text("UploadId") != "" ||
		user.want("200", "GET", "bkt?uploads", "").Text("UploadId") != u.id {
		t.Error("an upload is listed for the wrong user")
	}
	shards := w.shards.Load()
	first, again := user.complete("200", "bkt/a/f", u), user.complete("200", "bkt/a/f", u)
	events("create /bkt/a", "create /bkt/a/f", "arrive /bkt/a/f", "close /bkt/a/f")
	if string(first.Body) != string(again.Body) || w.shards.Load() != shards || w.attr("/bkt/a/f").UID != 7 {
		t.Errorf("%d new shards\n%s\n%s", w.shards.Load()-shards, first.Body, again.Body)
	}
	if h := w.has("bkt/a/f", big+"end").Header; h.Get("ETag") != first.Text("ETag") || h.Get("X-Amz-Meta-A") != "1" {
		t.Error(h)
	}
	if res := w.want("206", "GET", "bkt/a/f?partNumber=2", ""); string(res.Body) != "end" {
		t.Errorf("the second part is %.20q", res.Body)
	}
	user.want("404 NoSuchUpload", "PUT", "bkt/a/f?partNumber=3&uploadId="+u.id, "late")
	user.complete("404 NoSuchUpload", "bkt/a/f", &upload{u.id, u.etags[:1]})
	w.complete("400 EntityTooSmall", "bkt/g", w.upload("bkt/g", "small", "small"))
}

func TestSmallParts(t *testing.T) {
	testkit.Slow(t)
	w := newWorld(t)
	started := w.want("200", "POST", "bkt/f?uploads", "", "X-Wakefs-Small-Parts", "true")
	if started.Header.Get("X-Wakefs-Small-Parts") != "true" {
		t.Errorf("the response has %v", started.Header)
	}

	u, content := &upload{id: started.Text("UploadId")}, ""
	for i := range 300 {
		part := noise(byte(i), []int{1, 16 << 10, 32 << 10}[i%3])
		res := w.want("200", "PUT", fmt.Sprintf("bkt/f?partNumber=%d&uploadId=%s", i+1, u.id), part)
		u.etags = append(u.etags, res.Header.Get("ETag"))
		content += part
	}
	w.complete("400 InvalidRequest", "bkt/f", u)
	w.complete("400 InvalidRequest", "bkt/f", u, "X-Amz-Mp-Object-Size", fmt.Sprint(len(content)+1))
	w.complete("200", "bkt/f", u, "X-Amz-Mp-Object-Size", fmt.Sprint(len(content)))
	w.has("bkt/f", content)
}

// TestManyParts needs more parts than one Tx joins. Copies make them cheap.
func TestManyParts(t *testing.T) {
	testkit.Slow(t)
	w, big, parts := newWorld(t), noise(1, partSize+600), 300
	w.want("200", "PUT", "bkt/source", big)
	shards := w.shards.Load()
	u := &upload{id: w.want("200", "POST", "bkt/f?uploads", "").Text("UploadId")}
	for i := range parts {
		res := w.want("200", "PUT", fmt.Sprintf("bkt/f?partNumber=%d&uploadId=%s", i+1, u.id), "",
			"X-Amz-Copy-Source", "bkt/source", "X-Amz-Copy-Source-Range", fmt.Sprintf("bytes=%d-%d", i, i+partSize-1))
		u.etags = append(u.etags, res.Text("ETag"))
	}
	w.complete("200", "bkt/f", u)
	w.want("200", "PUT", "bkt/copy", "", "X-Amz-Copy-Source", "bkt/f")
	for _, i := range []int{1, 256, parts - 1} {
		res := w.want("206", "GET", "bkt/copy", "", "Range", fmt.Sprintf("bytes=%d-%d", i*partSize-4, i*partSize+3))
		if string(res.Body) != big[i-1+partSize-4:][:4]+big[i:][:4] {
			t.Errorf("the bytes around the start of part %d are wrong", i+1)
		}
	}
	if size := w.attr("/bkt/copy").Size; size != int64(parts)*partSize || w.shards.Load() != shards {
		t.Errorf("%d bytes, %d new shards", size, w.shards.Load()-shards)
	}
}

func TestUploadsAreSwept(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "gone", "")
	w.upload("gone/f", "part")
	w.want("204", "DELETE", "gone", "")
	w.want("204", "DELETE", "bkt/aborted?uploadId="+w.upload("bkt/aborted", "part").id, "")
	w.complete("200", "bkt/done", w.upload("bkt/done", "part"))
	idle := w.upload("bkt/idle", "part")
	for _, step := range []struct {
		later time.Duration
		left  int // besides the folders of the bucket and of ended uploads
	}{
		{0, 3},
		{2 * time.Hour, 4}, // with the folder of receipts
		{8 * 24 * time.Hour, 4},
		{8*24*time.Hour + time.Hour, 2},
		{31 * 24 * time.Hour, 1},
	} {
		w.ahead.Store(int64(step.later))
		if err := w.server.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		if left := w.leftovers(fs.UploadDir); len(left) != step.left+2 {
			t.Fatalf("after %v: %q", step.later, left)
		}
	}
	w.complete("404 NoSuchUpload", "bkt/idle", idle)
}

func TestReceipts(t *testing.T) {
	w := newWorld(t)
	sweep := func(days time.Duration) {
		t.Helper()
		w.ahead.Store(int64(days * 24 * time.Hour))
		defer w.ahead.Store(0)
		if err := w.server.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	oldest := w.upload("bkt/f", "oldest")
	slow := w.upload("bkt/f", "slow")
	quick := w.upload("bkt/f", "quick")
	w.complete("200", "bkt/f", oldest)
	w.complete("200", "bkt/f", quick)
	sweep(1)
	w.complete("200", "bkt/f", slow)
	sweep(6)
	w.want("204", "DELETE", "bkt/f", "")

	sweep(30)
	w.complete("200", "bkt/f", oldest)
	w.complete("404 NoSuchUpload", "bkt/other", oldest)

	w.server.LimitReceipts(2)
	sweep(30)
	w.complete("404 NoSuchUpload", "bkt/f", oldest)
	w.complete("200", "bkt/f", quick)

	sweep(32)
	w.complete("404 NoSuchUpload", "bkt/f", quick)
	w.complete("200", "bkt/f", slow)
	w.want("404 NoSuchKey", "GET", "bkt/f", "") // no repetition has made it again
}

func TestCopiedPartsHaveTheirMD5(t *testing.T) {
	w := newWorld(t)
	data := noise(1, partSize+3)
	w.want("200", "PUT", "bkt/source", data)
	want := w.complete("200", "bkt/uploaded", w.upload("bkt/uploaded", data[:partSize], data[partSize:])).Text("ETag")
	u := w.upload("bkt/copied")
	for i, span := range [][2]int{{0, partSize - 1}, {partSize, len(data) - 1}} {
		res := w.want("200", "PUT", fmt.Sprintf("bkt/copied?partNumber=%d&uploadId=%s", i+1, u.id), "",
			"X-Amz-Copy-Source", "bkt/source", "X-Amz-Copy-Source-Range", fmt.Sprintf("bytes=%d-%d", span[0], span[1]))
		u.etags = append(u.etags, res.Text("ETag"))
	}
	if got := w.complete("200", "bkt/copied", u).Text("ETag"); got != want {
		t.Errorf("the copy has the ETag %s, and an upload of the same parts %s", got, want)
	}
	w.has("bkt/copied", data)
}

func TestPartsCountAboveTheirOwnKeys(t *testing.T) {
	w := newWorld(t)
	w.propose(&fs.SetHistory{Mode: fs.HistoryOn})
	w.want("200", "PUT", "bkt/ada/", "")
	w.propose(&fs.SetQuota{Dir: w.attr("/bkt").Ino, MaxBytes: 200 << 10})
	w.propose(&fs.SetQuota{Dir: w.attr("/bkt/ada").Ino, MaxBytes: 50 << 10})
	put := func(want, key string, kib int) {
		t.Helper()
		w.want(want, "PUT", "bkt/"+key+"?partNumber=1&uploadId="+w.upload("bkt/"+key).id, noise(1, kib<<10))
	}
	put("200", "adam/f", 100)
	put("200", "ada/deep/f", 40)
	put("403 QuotaExceeded", "ada/g", 20)
	put("200", "adam/g", 55)
	put("403 QuotaExceeded", "ada/h", 10) // the bucket is full
}

// TestAClockThatIsAheadSparesUploads sweeps while parts arrive by a node with the right time.
func TestAClockThatIsAheadSparesUploads(t *testing.T) {
	w := newWorld(t)
	u := w.upload("bkt/f", "part")
	for range 3 {
		w.ahead.Store(int64(8 * 24 * time.Hour))
		if err := w.server.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.ahead.Store(0)
		w.want("200", "PUT", "bkt/f?partNumber=1&uploadId="+u.id, "part")
	}
	w.complete("200", "bkt/f", u)
}

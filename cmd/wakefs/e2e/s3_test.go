package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// s3Client adds an access key, and returns a client that uses it.
func (n *testNode) s3Client(name string, flags ...string) *s3test.Client {
	n.t.Helper()
	var k admin.NewS3Key
	if err := json.Unmarshal([]byte(n.ok(append([]string{"s3", "key", "add", name, "--json"}, flags...)...)),
		&k); err != nil {
		n.t.Fatal(err)
	}
	return s3test.New(k.Endpoint, k.ID, k.Secret)
}

func wantS3(t *testing.T, c *s3test.Client, status int, method, target, body string, headers ...string) *s3test.Response {
	t.Helper()
	res, err := c.Do(t.Context(), method, target, []byte(body), headers...)
	if err != nil || res.Status != status {
		t.Fatalf("%s %s: %v, %+v; want %d", method, target, err, res, status)
	}
	return res
}

func download(t *testing.T, link string) (int, string) {
	t.Helper()
	res, err := s3test.New("", "", "").HTTP.Get(link)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(b)
}

func TestS3Commands(t *testing.T) {
	detectRaces(t)
	log, metrics := filepath.Join(t.TempDir(), "access.jsonl"), testkit.Addr(t)
	n := startNode(t, "--s3", "127.0.0.1:0", "--s3-log", log, "--metrics", metrics)
	n.write("photos/a.txt", "from the mount")
	for _, bad := range [][]string{{"k"}, {"k", "--all-buckets", "--user", "1:x"}, {"k", "--bucket", "Photos"},
		{"k k", "--all-buckets"}} {
		if _, stderr, code := n.run(append([]string{"s3", "key", "add"}, bad...)...); code == exitOK || stderr == "" {
			t.Errorf("key add %q: exit %d, %s", bad, code, stderr)
		}
	}
	camera := n.s3Client("camera", "--user", "1001:1002", "--bucket", "photos")
	wantS3(t, camera, 200, "GET", "photos/a.txt", "")
	wantS3(t, camera, 403, "PUT", "photos/b.txt", "x")
	if err := os.Chmod(n.path("photos"), 0o777); err != nil {
		t.Fatal(err)
	}
	wantS3(t, camera, 200, "PUT", "photos/b.txt", "x", "X-Forwarded-For", "192.0.2.7")
	var st syscall.Stat_t
	if err := syscall.Stat(n.path("photos/b.txt"), &st); err != nil || st.Uid != 1001 || st.Gid != 1002 {
		t.Errorf("the upload belongs to %d:%d; %v", st.Uid, st.Gid, err)
	}

	wantS3(t, camera, 200, "POST", "photos/c.txt?uploads", "")
	if entries, err := os.ReadDir(n.path("")); err != nil || strings.Contains(fmt.Sprint(entries), "uploads") {
		t.Errorf("find would fail at the folder of unfinished uploads in %v; %v", entries, err)
	}

	link := strings.TrimSpace(n.ok("s3", "share", n.path("photos/a.txt"), "--for", "1h"))
	for _, step := range []struct {
		command        []string
		shared, public int
	}{
		{[]string{"key", "list"}, 200, 403},
		{[]string{"public", "photos"}, 200, 200},
		{[]string{"key", "remove", "share"}, 403, 200},
		{[]string{"public", "photos", "--off"}, 403, 403},
	} {
		n.ok(append([]string{"s3"}, step.command...)...)
		shared, _ := download(t, link)
		if public, _ := download(t, camera.Endpoint+"/photos/a.txt"); shared != step.shared || public != step.public {
			t.Errorf("after %q the link gets %d, and a request without a key %d", step.command, shared, public)
		}
	}
	if _, text := download(t, "http://"+metrics+"/metrics"); !strings.Contains(text,
		`wakefs_s3_requests_total{op="PutObject",status="403"} 1`) {
		t.Errorf("the metrics lack the refused PUT:\n%s", text)
	}
	listed := n.ok("s3", "key", "list") + n.ok("s3", "key", "list", "--json")
	n.stop()
	lines, err := os.ReadFile(log)
	if err != nil || !strings.Contains(string(lines),
		`"access_key":"camera","bucket":"photos","key":"b.txt","status":200`) {
		t.Errorf("%v; the access log has\n%s", err, lines)
	}
	if !strings.Contains(string(lines), `"forwarded_for":"192.0.2.7"`) {
		t.Errorf("the access log lacks the address that a proxy has named:\n%s", lines)
	}
	if all := listed + string(lines) + n.log.String(); !strings.Contains(listed, camera.KeyID) ||
		strings.Contains(all, camera.Secret) ||
		strings.Contains(all, "Signature") {
		t.Errorf("the key is missing, or a secret shows:\n%s", all)
	}
}

// TestS3Undo checks that an object comes back with its ETag and its metadata.
func TestS3Undo(t *testing.T) {
	n := startNode(t, "--s3", "127.0.0.1:0")
	n.ok("history", "on", "--min-age", "0s")
	c := n.s3Client("test", "--all-buckets")
	wantS3(t, c, 200, "PUT", "bucket", "")
	for key, lose := range map[string]func(key string){
		"bucket/replaced":  func(key string) { wantS3(t, c, 200, "PUT", key, "other") },
		"bucket/a/deleted": func(key string) { wantS3(t, c, 204, "DELETE", key, "") },
		"bucket/b/first": func(key string) { // its folder goes with a later key
			wantS3(t, c, 200, "PUT", "bucket/b/c/last", "")
			wantS3(t, c, 204, "DELETE", key, "")
			wantS3(t, c, 204, "DELETE", "bucket/b/c/last", "")
		},
		"bucket/rewritten": func(key string) { n.write(key, "other") },
	} {
		put, err := c.OK(t.Context(), "PUT", key, []byte("precious"), "X-Amz-Meta-A", "1")
		if err != nil {
			t.Fatal(err)
		}
		lose(key)
		n.ok("undo", "/"+key, "--since", "1h", "--overwritten")
		got := wantS3(t, c, 200, "GET", key, "")
		h := got.Header
		if string(got.Body) != "precious" || h.Get("ETag") != put.Header.Get("ETag") || h.Get("X-Amz-Meta-A") != "1" {
			t.Errorf("%s came back as %q, %v", key, got.Body, h)
		}
	}
	wantS3(t, c, 404, "GET", "bucket/b/c/last", "")
}

// tallyUploads appends a mark to a file for each arrival.
const tallyUploads = `//wake:on arrive /bucket/**
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	before, _ := c.ReadFile("/seen/" + e.Name)
	return c.WriteFile("/seen/"+e.Name, append(before, 'x'))
}
`

// putInOnePart uploads an object by the three requests of a multipart upload.
func putInOnePart(t *testing.T, c *s3test.Client, target string, body []byte) error {
	res, err := c.OK(t.Context(), "POST", target+"?uploads", nil)
	if err != nil {
		return err
	}
	target += "?uploadId=" + res.Text("UploadId")
	if res, err = c.OK(t.Context(), "PUT", target+"&partNumber=1", body); err == nil {
		_, err = c.OK(t.Context(), "POST", target,
			[]byte("<C><Part><PartNumber>1</PartNumber><ETag>"+res.Header.Get("ETag")+"</ETag></Part></C>"))
	}
	return err
}

// TestS3Killed kills a node during uploads. Those that were acknowledged must be there, all that
// are there must be whole, and each must have woken its function once.
func TestS3Killed(t *testing.T) {
	n := startNode(t, "--s3", testkit.Addr(t))
	c := n.s3Client("test", "--all-buckets")
	wantS3(t, c, 200, "PUT", "bucket", "")
	n.deploy("tally", tallyUploads)
	content := func(i int) string { return randomText(byte(i), []int{100, 20 << 10, 300 << 10}[i%3]) }
	var acknowledged sync.Map
	var next, done atomic.Int64
	for round := range int64(3) {
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				for {
					i := int(next.Add(1))
					target, err := fmt.Sprintf("bucket/%d/%d", i%5, i), error(nil)
					if i%4 == 0 {
						err = putInOnePart(t, c, target, []byte(content(i)))
					} else {
						_, err = c.OK(t.Context(), "PUT", target, []byte(content(i)))
					}
					if err != nil {
						if !errors.As(err, new(*url.Error)) && !errors.Is(err, io.ErrUnexpectedEOF) &&
							!errors.Is(err, syscall.ECONNRESET) {
							t.Error(err)
						}
						return
					}
					acknowledged.Store(i, true)
					done.Add(1)
				}
			})
		}
		testkit.Until(t, "uploads are acknowledged", func() bool { return done.Load() >= 25*(round+1) || t.Failed() })
		n.kill()
		wg.Wait()
		n.start()
	}
	n.ok("function", "wait")
	for i := 1; i <= int(next.Load()); i++ {
		b, err := os.ReadFile(n.path(fmt.Sprintf("bucket/%d/%d", i%5, i)))
		marks, _ := os.ReadFile(n.path(fmt.Sprint("seen/", i))) // none if it did not run
		if _, must := acknowledged.Load(i); !must && errors.Is(err, os.ErrNotExist) && len(marks) == 0 {
			continue
		}
		if err != nil || string(b) != content(i) || len(marks) != 1 {
			t.Errorf("object %d has %d bytes, and its function ran %d times; %v", i, len(b), len(marks), err)
		}
	}
	n.ok("fsck")
}

// TestS3AndMountAgainstAModel has several clients change their own keys in common folders, each
// time through S3 or the mount, and look at once through both.
func TestS3AndMountAgainstAModel(t *testing.T) {
	n := startNode(t, "--s3", "127.0.0.1:0")
	c := n.s3Client("test", "--all-buckets")
	folders := []string{"bucket/", "bucket/a/", "bucket/a-b/", "bucket/a/b/"}
	for _, folder := range folders {
		wantS3(t, c, 200, "PUT", folder, "")
	}
	r := testkit.Rand(t)
	var wg sync.WaitGroup
	for id := range 3 {
		m := &s3Model{n: n, c: c, suffix: fmt.Sprint(".", id), files: map[string]string{}}
		var steps [][3]int
		for range 80 {
			steps = append(steps, [3]int{r.IntN(9), r.IntN(8), r.IntN(8)})
		}
		wg.Go(func() {
			key := func(i int) string { return folders[i%4] + string("ab"[i/4]) + m.suffix }
			for i, s := range steps {
				data := randomText(byte(i), []int{0, 50, 20 << 10}[i%3])
				if err := errors.Join(m.change(s[0], key(s[1]), key(s[2]), data), m.check(key(s[1])),
					m.check(key(s[2])), m.checkListing()); err != nil {
					t.Errorf("client %d, step %d %v: %v", id, i, s, err)
					return
				}
			}
		})
	}
	wg.Wait()
	n.ok("fsck")
}

// s3Model is what one client's keys should hold.
type s3Model struct {
	n      *testNode
	c      *s3test.Client
	suffix string
	files  map[string]string
}

func (m *s3Model) change(kind int, key, other, data string) (err error) {
	ctx, old := m.n.t.Context(), m.files[key]
	if _, exists := m.files[key]; !exists || key == other {
		kind %= 3
	}
	m.files[key] = data
	switch kind {
	case 0:
		_, err = m.c.OK(ctx, "PUT", key, []byte(data))
	case 1:
		err = os.WriteFile(m.n.path(key), []byte(data), 0o644)
	case 2:
		err = putInOnePart(m.n.t, m.c, key, []byte(data))
	case 3:
		m.files[key] = old + data
		var f *os.File
		if f, err = os.OpenFile(m.n.path(key), os.O_WRONLY|os.O_APPEND, 0); err == nil {
			_, err = f.WriteString(data)
			err = errors.Join(err, f.Close())
		}
	case 4:
		m.files[key], m.files[other] = old, old
		_, err = m.c.OK(ctx, "PUT", other, nil, "X-Amz-Copy-Source", key)
	case 5:
		m.files[other] = old
		delete(m.files, key)
		err = os.Rename(m.n.path(key), m.n.path(other))
	case 6:
		delete(m.files, key)
		err = os.Remove(m.n.path(key))
	default:
		delete(m.files, key)
		_, err = m.c.OK(ctx, "DELETE", key, nil)
	}
	return err
}

func (m *s3Model) check(key string) error {
	want, exists := m.files[key]
	b, err := os.ReadFile(m.n.path(key))
	if exists && (err != nil || string(b) != want) || !exists && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("on the mount %s has %d bytes, want %d (exists: %v); %v", key, len(b), len(want), exists, err)
	}
	res, err := m.c.Do(m.n.t.Context(), "GET", key, nil)
	if err == nil && (exists && (res.Status != 200 || string(res.Body) != want) || !exists && res.Status != 404) {
		err = fmt.Errorf("GET %s: %d with %d bytes, want %d (exists: %v)", key, res.Status, len(res.Body), len(want),
			exists)
	}
	return err
}

func (m *s3Model) checkListing() error {
	keys, _, err := m.c.List(m.n.t.Context(), "bucket", url.Values{"max-keys": {"10"}})
	keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.HasSuffix(key, m.suffix) })
	var want []string
	for key := range m.files {
		want = append(want, strings.TrimPrefix(key, "bucket/"))
	}
	slices.Sort(want)
	if err == nil && !slices.Equal(keys, want) {
		err = fmt.Errorf("listed %q, want %q", keys, want)
	}
	return err
}

// TestS3OnThreeNodes uses one key on all nodes, which must act as one.
func TestS3OnThreeNodes(t *testing.T) {
	listen, addrs := testkit.Addr(t), []string{testkit.Addr(t), testkit.Addr(t), testkit.Addr(t)}
	a := startNode(t, "--disks", "1", "--listen", listen, "--s3", addrs[0])
	nodes := []*testNode{a, a.join(listen, "--s3", addrs[1]), a.join(listen, "--s3", addrs[2])}
	key := nodes[1].s3Client("test", "--all-buckets")
	var clients []*s3test.Client
	for _, addr := range addrs {
		clients = append(clients, s3test.New("http://"+addr, key.KeyID, key.Secret))
	}
	wantS3(t, clients[2], 200, "PUT", "bucket", "")
	statuses := make(chan int)
	for i := range 32 {
		go func() {
			res, err := clients[i%3].Do(t.Context(), "PUT", "bucket/lock", []byte(fmt.Sprint(i)), "If-None-Match", "*")
			if err != nil {
				res = &s3test.Response{}
			}
			statuses <- res.Status
		}()
	}
	count := map[int]int{}
	for range 32 {
		count[<-statuses]++
	}
	if count[http.StatusOK] != 1 || count[http.StatusPreconditionFailed] != 31 {
		t.Errorf("the statuses of racing writers are %v", count)
	}
	data := randomText(1, 100<<10)
	target := "bucket/parts?uploadId=" + wantS3(t, clients[0], 200, "POST", "bucket/parts?uploads", "").Text("UploadId")
	etag := wantS3(t, clients[1], 200, "PUT", target+"&partNumber=1", data).Header.Get("ETag")
	wantS3(t, clients[2], 200, "POST", target, "<C><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></C>")
	for i, n := range nodes {
		b, err := os.ReadFile(n.path("bucket/parts"))
		if got := wantS3(t, clients[i], 200, "GET", "bucket/parts", "").Body; err != nil || string(b) != data ||
			string(got) != data {
			t.Errorf("node %d has %d bytes on its mount and %d over S3; %v", i, len(b), len(got), err)
		}
	}
}

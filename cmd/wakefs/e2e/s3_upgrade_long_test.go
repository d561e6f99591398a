//go:build upgrade

package e2e

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

func wantMadeUpETag(t *testing.T, c *s3test.Client, target, content string) {
	t.Helper()
	res := wantS3(t, c, 200, "GET", target, "")
	if etag := res.Header.Get("ETag"); string(res.Body) != content || !strings.HasSuffix(etag, `-1"`) {
		t.Errorf("%s has %q, and the ETag %s", target, res.Body, etag)
	}
}

// overwrite changes a file's bytes in place, and leaves its size.
func (n *testNode) overwrite(name, content string) {
	n.t.Helper()
	f, err := os.OpenFile(n.path(name), os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteString(content)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// TestS3WithAReleasedNode lets release 0.2.0 replay uploads and change an object, and then lead
// a node that serves S3.
func TestS3WithAReleasedNode(t *testing.T) {
	old, listen := buildRelease(t, beforeHistory), testkit.Addr(t)
	n := newNode(t)
	current := n.bin
	restart := func(bin string, flags ...string) {
		n.kill()
		n.bin, n.flags = bin, append(flags, "--listen", listen)
		n.start()
	}
	restart(old)
	addr := testkit.Addr(t)
	restart(current, "--s3", addr)
	c := n.s3Client("test", "--all-buckets")
	wantS3(t, c, 200, "PUT", "bucket", "")
	wantS3(t, c, 200, "PUT", "bucket/a/f", "one")
	if err := putInOnePart(t, c, "bucket/g", []byte("one")); err != nil {
		t.Fatal(err)
	}
	restart(old)
	n.expect("bucket/g", "one")
	n.overwrite("bucket/a/f", "two")
	restart(current, "--s3", addr)
	wantMadeUpETag(t, c, "bucket/a/f", "two")

	restart(old)
	follower := testkit.Addr(t)
	n.join(listen, "--s3", follower)
	c.Endpoint = "http://" + follower
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		if res := wantS3(t, c, 503, method, "bucket/g", ""); !strings.Contains(res.Text("Message"), "upgrade") {
			t.Errorf("%s", res.Body)
		}
	}
}

//go:build limits

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// send sends a request, and returns any status from 300 on as an error.
func send(r *http.Request) error {
	res, err := s3test.New("", "", "").Send(r)
	if err == nil && res.Status >= 300 {
		return fmt.Errorf("%d %s", res.Status, res.Body)
	}
	return err
}

// uploadZeros sends a body of a size, which must then be in a file.
func (n *testNode) uploadZeros(r *http.Request, size int, file string) error {
	var disk unix.Statfs_t
	succeed(n.t, unix.Statfs(n.dir, &disk))
	if int(disk.Bavail)*int(disk.Bsize) < 2*size {
		n.t.Skipf("needs %d GiB of free space", 2*size>>30)
	}
	zeros, err := os.Open("/dev/zero")
	succeed(n.t, err)
	defer zeros.Close()

	r.Body = io.NopCloser(io.LimitReader(zeros, int64(size)))
	r.ContentLength = int64(size)
	if err := send(r); err != nil {
		return err
	}
	n.script("head -c %d /dev/zero | cmp - mnt/%s", size, file)
	return nil
}

// inBucket returns a try that has a client for the bucket "bucket".
func inBucket(try func(n *testNode, c *s3test.Client, size int) error) func(*testNode, int) error {
	return func(n *testNode, size int) error {
		n.write("bucket/old", "")
		return try(n, n.s3Client(fmt.Sprint("k", size), "--all-buckets"), size)
	}
}

// s3Request returns a try that makes one request.
func s3Request(method, target string, content func(size int) (body string, headers []string)) func(*testNode, int) error {
	return inBucket(func(n *testNode, c *s3test.Client, size int) error {
		body, headers := content(size)
		_, err := c.OK(n.t.Context(), method, target, []byte(body), headers...)
		return err
	})
}

func TestLimitsOfS3(t *testing.T) {
	tags := func(count int) (string, []string) {
		return "<Tagging><TagSet>" + repeated(count, "<Tag><Key>%0128d</Key><Value>"+letters(256)+"</Value></Tag>") +
			"</TagSet></Tagging>", nil
	}
	padded := func(start, end string) func(int) (string, []string) {
		return func(size int) (string, []string) { return start + strings.Repeat(" ", size-len(start+end)) + end, nil }
	}
	header := func(name string) func(int) (string, []string) {
		return func(size int) (string, []string) { return "", []string{name, letters(size - 1)} }
	}

	tryLimits(t, []sizeLimit{
		{name: "one PUT", max: 5 << 30, refusal: "EntityTooLarge", try: inBucket(func(n *testNode, c *s3test.Client, size int) error {
			r, err := c.Request(n.t.Context(), "PUT", "bucket/f", nil, "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
			succeed(n.t, err)
			return n.uploadZeros(r, size, "bucket/f")
		})},
		{name: "parts", max: 10_000, refusal: "InvalidArgument", try: inBucket(uploadParts)},
		{name: "headers", max: 32 << 10, slack: 5 << 10, refusal: "431", try: s3Request("GET", "bucket/old", header("X"))},
		{name: "metadata", max: 2 << 10, refusal: "MetadataTooLarge", try: s3Request("PUT", "bucket/f", header("X-Amz-Meta-A"))},
		{name: "tags of an object", max: 10, refusal: "InvalidTag", try: s3Request("PUT", "bucket/old?tagging", tags)},
		{name: "tags of a bucket", max: 50, refusal: "InvalidTag", try: s3Request("PUT", "bucket?tagging", tags)},
		{name: "list of keys", max: 4 << 20, refusal: "EntityTooLarge",
			try: s3Request("POST", "bucket?delete", padded("<Delete><Object><Key>old</Key></Object>", "</Delete>"))},
		{name: "other XML", max: 64 << 10, refusal: "EntityTooLarge",
			try: s3Request("PUT", "bucket?tagging", padded("<Tagging><TagSet>", "</TagSet></Tagging>"))},
	}...)
}

// uploadParts uploads an object in parts that are small enough to be inline, the last one first.
func uploadParts(n *testNode, c *s3test.Client, count int) error {
	const partSize = 16 << 10
	content := randomText(4, count*partSize)
	id := wantS3(n.t, c, 200, "POST", "bucket/f?uploads", "", "X-Wakefs-Small-Parts", "true").Text("UploadId")

	parts := make([]string, count)
	for i := count - 1; i >= 0; i-- {
		target := fmt.Sprintf("bucket/f?partNumber=%d&uploadId=%s", i+1, id)
		res, err := c.OK(n.t.Context(), "PUT", target, []byte(content[i*partSize:][:partSize]))
		if err != nil {
			return err
		}
		parts[i] = fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, res.Header.Get("ETag"))
	}

	list := "<CompleteMultipartUpload>" + strings.Join(parts, "") + "</CompleteMultipartUpload>"
	wantS3(n.t, c, 200, "POST", "bucket/f?uploadId="+id, list, "X-Amz-Mp-Object-Size", fmt.Sprint(len(content)))
	n.expect("bucket/f", content)
	return nil
}

func TestLimitsOfUploadLinks(t *testing.T) {
	upload := func(n *testNode, name string, size int) error {
		r, err := http.NewRequestWithContext(n.t.Context(), "PUT", n.addLink("/in", "--size", "1TiB")+"/"+name, nil)
		succeed(n.t, err)
		return n.uploadZeros(r, size, "in/"+name)
	}
	tryLimits(t, []sizeLimit{
		{name: "an upload", max: 16 << 30, refusal: "413", flags: []string{"--disks", "1"}, try: func(n *testNode, size int) error {
			return upload(n, "f", size)
		}},
		{name: "names of a path", max: 32, refusal: "400", try: func(n *testNode, size int) error {
			return upload(n, strings.Repeat("d/", size-1)+"f", 1)
		}},
		{name: "bytes of a path", max: 1024, refusal: "400", try: func(n *testNode, size int) error {
			return upload(n, strings.Repeat(letters(199)+"/", 5)+letters(size-1000), 1)
		}},
		{name: "files of a delivery", max: 5000, refusal: "413", try: deliverForm},
	}...)
}

func deliverForm(n *testNode, count int) error {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for i := range count {
		w, err := form.CreateFormFile("f", fmt.Sprintf("%0200d", i))
		succeed(n.t, err)
		fmt.Fprint(w, letters(16<<10))
	}
	succeed(n.t, form.Close())

	r, err := http.NewRequestWithContext(n.t.Context(), "POST", n.addLink("/in"), &body)
	succeed(n.t, err)
	r.Header.Set("Content-Type", form.FormDataContentType())
	if err := send(r); err != nil {
		n.prints("ls in", "")
		return err
	}
	n.prints("find in -type f -size 16384c | wc -l", fmt.Sprintln(count))
	return nil
}

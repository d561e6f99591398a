package small

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"io"
	iofs "io/fs"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// The mixed load. All of it runs at once.
const (
	mib         = 1 << 20
	largeFile   = 256 * mib
	writers     = 64
	writtenEach = 8 * mib
	readers     = 64
	readEach    = 4 * mib
	uploads     = 4
	partsEach   = 10
	partSize    = 8 * mib
	photos      = 8 // of 12 MP
)

// TestSmallMachine is for a machine with 512 MB, and TestSmallContainer for a larger one.
func TestSmallMachine(t *testing.T)   { mixedLoad(t, "max") }
func TestSmallContainer(t *testing.T) { mixedLoad(t, "400M") }

// mixedLoad checks that nothing fails, and that the kernel kills nothing.
func mixedLoad(t *testing.T, limit string) {
	n := newNode(t, limit)
	files, err := strconv.Atoi(n.field(filepath.Join(n.data, "../files"), "")) // see the script fill
	must(t, err)
	noise := make([]byte, partSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails
	photo := newPhoto(t)
	in := func(name ...any) string { return filepath.Join(n.mount, fmt.Sprint(name...)) }

	must(t, each(readers, func(i int) error { return write(in("read", i), noise[:mib], readEach) }))
	must(t, os.Mkdir(in("bucket"), 0o755))
	n.stop()
	n.start() // with cold caches
	s3 := newS3Client(n)

	loads := []func() error{
		func() error { return write(in("large"), noise[:mib], largeFile) },
		func() error {
			return each(writers, func(i int) error { return write(in("written", i), noise[:mib], writtenEach) })
		},
		func() error { return each(readers, func(i int) error { return read(in("read", i), readEach) }) },
		func() error {
			return each(uploads, func(i int) error { return upload(t.Context(), s3, fmt.Sprint("bucket/", i), noise) })
		},
		func() error {
			return each(photos, func(i int) error { return os.WriteFile(in("photos/", i, ".jpg"), photo, 0o644) })
		},
		func() error { return find(in("tree"), files) },
	}
	began := time.Now()
	must(t, each(len(loads), func(i int) error { return loads[i]() }))
	n.run("function", "wait", "--timeout", "1h")

	thumbnails, err := filepath.Glob(in("photos/thumbs/*.jpg"))
	if err != nil || len(thumbnails) != photos {
		t.Errorf("%d of %d thumbnails: %v", len(thumbnails), photos, err)
	}
	if kills := n.field(filepath.Join(n.cgroup, "memory.events"), "oom_kill "); kills != "0" {
		t.Errorf("the kernel has killed %s processes", kills)
	}
	peak := n.field(fmt.Sprintf("/proc/%d/status", n.process.Process.Pid), "VmHWM:")
	t.Logf("with %d files, the load took %v, and the node at most %s", files, time.Since(began).Round(time.Second), peak)
	n.stop()
}

// each calls f for 0 to n-1, all at once.
func each(n int, f func(int) error) error {
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { errs[i] = f(i) })
	}
	all.Wait()
	return errors.Join(errs...)
}

func newPhoto(t *testing.T) []byte {
	const width, height = 4000, 3000
	m := image.NewYCbCr(image.Rect(0, 0, width, height), image.YCbCrSubsampleRatio420)
	for i := range m.Y {
		m.Y[i] = byte(i%width/20 + rand.IntN(20))
	}

	var encoded bytes.Buffer
	must(t, jpeg.Encode(&encoded, m, &jpeg.Options{Quality: 85}))
	return encoded.Bytes()
}

func find(dir string, want int) error {
	found := 0
	err := filepath.WalkDir(dir, func(_ string, entry iofs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		found++
		_, err = entry.Info()
		return err
	})
	if err == nil && found != want {
		return fmt.Errorf("found %d of %d files", found, want)
	}
	return err
}

func write(path string, block []byte, size int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	for range size / len(block) {
		if _, err := f.Write(block); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	return f.Close()
}

func read(path string, size int64) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	_, err = io.CopyN(io.Discard, f, size)
	return errors.Join(err, f.Close())
}

func newS3Client(n *node) *s3test.Client {
	out := n.run("s3", "key", "add", "load", "--all-buckets")
	value := func(name string) string { return regexp.MustCompile(name + `=(\S+)`).FindStringSubmatch(out)[1] }
	return s3test.New("http://"+s3Address, value("AWS_ACCESS_KEY_ID"), value("AWS_SECRET_ACCESS_KEY"))
}

// upload sends all parts of an object at once.
func upload(ctx context.Context, s3 *s3test.Client, object string, part []byte) error {
	started, err := s3.OK(ctx, "POST", object+"?uploads=", nil)
	if err != nil {
		return err
	}
	id := "uploadId=" + url.QueryEscape(started.Text("UploadId"))

	parts := make([]string, partsEach)
	err = each(partsEach, func(i int) error {
		tag, err := sendPart(ctx, s3, fmt.Sprint(object, "?partNumber=", i+1, "&", id), part)
		parts[i] = fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, tag)
		return err
	})
	if err != nil {
		return err
	}

	list := "<CompleteMultipartUpload>" + strings.Join(parts, "") + "</CompleteMultipartUpload>"
	_, err = s3.OK(ctx, "POST", object+"?"+id, []byte(list))
	return err
}

// sendPart repeats a part after SlowDown, as S3 clients do. The node may then close the connection
// before the client has read that response.
func sendPart(ctx context.Context, s3 *s3test.Client, target string, part []byte) (tag string, err error) {
	for range 100 {
		var response *s3test.Response
		response, err = s3.Do(ctx, "PUT", target, part)
		if err != nil {
			continue
		}
		if response.Status == http.StatusOK {
			return response.Header.Get("ETag"), nil
		}
		err = fmt.Errorf("%s: %s", target, response.Body)
		if response.Status != http.StatusServiceUnavailable {
			break
		}
	}
	return "", err
}

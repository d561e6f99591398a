// Package small has a mixed load, under which a node must stay small. The benchmark measures its
// memory. The tests are those of `make small`, which boots machines with little memory for them.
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
	"strings"
	"sync"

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

// A Load is for a node with the sample thumbnail, and with small files below the folder tree.
type Load struct {
	mount        string
	noise, photo []byte
}

// Prepare writes what the load reads. Restart the node afterwards, so that its caches are cold.
func Prepare(mount string) (*Load, error) {
	photo, err := newPhoto()
	if err != nil {
		return nil, err
	}
	l := &Load{mount: mount, noise: make([]byte, partSize), photo: photo}
	_, _ = rand.NewChaCha8([32]byte{}).Read(l.noise) // never fails

	if err := os.Mkdir(l.path("bucket"), 0o755); err != nil {
		return nil, err
	}
	return l, each(readers, func(i int) error { return write(l.path("read", i), l.noise[:mib], readEach) })
}

func (l *Load) path(name ...any) string { return filepath.Join(l.mount, fmt.Sprint(name...)) }

// Run applies the load. It lists all files of the tree, and calls lstat for one in statEvery.
func (l *Load) Run(ctx context.Context, s3 *s3test.Client, files, statEvery int) error {
	parts := []struct {
		atOnce int
		do     func(int) error
	}{
		{1, func(int) error { return write(l.path("large"), l.noise[:mib], largeFile) }},
		{writers, func(i int) error { return write(l.path("written", i), l.noise[:mib], writtenEach) }},
		{readers, func(i int) error { return read(l.path("read", i), readEach) }},
		{uploads, func(i int) error { return upload(ctx, s3, fmt.Sprint("bucket/", i), l.noise) }},
		{photos, func(i int) error { return os.WriteFile(l.path("photos/", i, ".jpg"), l.photo, 0o644) }},
		{1, func(int) error { return find(l.path("tree"), files, statEvery) }},
	}
	return each(len(parts), func(i int) error { return each(parts[i].atOnce, parts[i].do) })
}

// CheckThumbnails is for after `wakefs function wait`.
func (l *Load) CheckThumbnails() error {
	thumbnails, err := filepath.Glob(l.path("photos/thumbs/*.jpg"))
	if err == nil && len(thumbnails) != photos {
		return fmt.Errorf("found %d of %d thumbnails", len(thumbnails), photos)
	}
	return err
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

func newPhoto() ([]byte, error) {
	const width, height = 4000, 3000
	m := image.NewYCbCr(image.Rect(0, 0, width, height), image.YCbCrSubsampleRatio420)
	for i := range m.Y {
		m.Y[i] = byte(i%width/20 + rand.IntN(20))
	}

	var encoded bytes.Buffer
	err := jpeg.Encode(&encoded, m, &jpeg.Options{Quality: 85})
	return encoded.Bytes(), err
}

func find(dir string, want, statEvery int) error {
	found := 0
	err := filepath.WalkDir(dir, func(_ string, entry iofs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		found++
		if found%statEvery == 0 {
			_, err = entry.Info()
		}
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

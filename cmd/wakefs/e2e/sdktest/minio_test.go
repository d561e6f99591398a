package sdktest

import (
	"bytes"
	"io"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

func (s *server) minioClient(t *testing.T, trailers bool) *minio.Client {
	_, host, _ := strings.Cut(s.Endpoint, "://")
	c, err := minio.New(host, &minio.Options{
		Creds: credentials.NewStaticV4(s.ID, s.Secret,
			""), Secure: s.secure, Transport: s, TrailingHeaders: trailers, MaxRetries: 1,
	})
	check(t, err)
	return c
}

func minioGet(t *testing.T, c *minio.Client, key string, want []byte) {
	t.Helper()
	o, err := c.GetObject(t.Context(), *bucket, key, minio.GetObjectOptions{})
	check(t, err)
	defer o.Close()
	got, err := io.ReadAll(o)
	check(t, err)
	if !bytes.Equal(got, want) {
		t.Fatalf("%q has %d bytes that differ from the %d that were sent", key, len(got), len(want))
	}
}

func TestMinio(t *testing.T) {
	bothWays(t, func(t *testing.T, s *server) {
		c := s.minioClient(t, false)
		check(t, c.MakeBucket(t.Context(), *bucket, minio.MakeBucketOptions{Region: "home"}))
		minioKeys(t, c)
		minioBodies(t, c, minio.ChecksumNone)
		minioBodies(t, s.minioClient(t, true), minio.ChecksumCRC32C)
		minioForm(t, s, c)
		if s.secure {
			s.wantKinds(t, "UNSIGNED-PAYLOAD", "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
		} else {
			s.wantKinds(t, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER")
		}
		for failed := range c.RemoveObjects(t.Context(), *bucket,
			c.ListObjects(t.Context(), *bucket, minio.ListObjectsOptions{Recursive: true}), minio.RemoveObjectsOptions{}) {
			t.Error(failed)
		}
		check(t, c.RemoveBucket(t.Context(), *bucket))
	})
}

func minioKeys(t *testing.T, c *minio.Client) {
	for _, key := range oddKeys {
		_, err := c.PutObject(t.Context(), *bucket, key, strings.NewReader(key), int64(len(key)), minio.PutObjectOptions{})
		check(t, err)
		minioGet(t, c, key, []byte(key))
	}
	for _, v1 := range []bool{false, true} {
		var listed []string
		for o := range c.ListObjects(t.Context(), *bucket,
			minio.ListObjectsOptions{Recursive: true, MaxKeys: 2, UseV1: v1}) {
			check(t, o.Err)
			listed = append(listed, o.Key)
		}
		if !slices.Equal(listed, oddKeys) {
			t.Errorf("listed %q", listed)
		}
	}
}

func minioBodies(t *testing.T, c *minio.Client, sum minio.ChecksumType) {
	for _, size := range []int{0, 100, 200 << 10, 5<<20 + 1000} {
		_, err := c.PutObject(t.Context(), *bucket, "body", bytes.NewReader(noise(size)), int64(size),
			minio.PutObjectOptions{Checksum: sum, PartSize: 5 << 20})
		check(t, err)
		minioGet(t, c, "body", noise(size))
	}
	source := minio.CopySrcOptions{Bucket: *bucket, Object: "body"}
	_, err := c.ComposeObject(t.Context(), minio.CopyDestOptions{Bucket: *bucket, Object: "twice"}, source, source)
	check(t, err)
	minioGet(t, c, "twice", bytes.Repeat(noise(5<<20+1000), 2))
}

func minioForm(t *testing.T, s *server, c *minio.Client) {
	p := minio.NewPostPolicy()
	for _, err := range []error{p.SetBucket(*bucket), p.SetKey("form"), p.SetExpires(time.Now().UTC().Add(time.Hour))} {
		check(t, err)
	}
	target, fields, err := c.PresignedPostPolicy(t.Context(), p)
	check(t, err)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range fields {
		check(t, form.WriteField(name, value))
	}
	check(t, form.WriteField("file", "by a form"))
	check(t, form.Close())
	res, err := (&http.Client{Transport: s}).Post(target.String(), form.FormDataContentType(), &body)
	check(t, err)
	check(t, res.Body.Close())
	minioGet(t, c, "form", []byte("by a form"))
}

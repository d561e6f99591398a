package main

import (
	"encoding/xml"
	"errors"
	"io"
	iofs "io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

const bucketPath = "/copy"

// A bucket is an S3 server on loopback that counts what an off-site copy sends. A real one is on
// another machine, so it does as little as it can: it checks no signature or checksum, and never
// calls fsync.
type bucket struct {
	dir    string
	hollow bool // it stores packs as holes, which leaves the disk to the node
	server *httptest.Server

	mu       sync.Mutex
	received traffic
}

// traffic counts PUT requests, including those that failed.
type traffic struct {
	puts   int
	packs  int
	points int
	bytes  int64
}

// startBucket serves a bucket whose files are below dir. The caller removes them.
func startBucket(dir string, hollow bool) *bucket {
	k := &bucket{dir: dir, hollow: hollow}
	k.server = httptest.NewServer(k)
	return k
}

func (k *bucket) url() string { return k.server.URL + bucketPath }

func (k *bucket) close() { k.server.Close() }

func (k *bucket) path(key string) string { return filepath.Join(k.dir, "objects", key) }

// traffic returns the totals so far.
func (k *bucket) traffic() traffic {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.received
}

func isPack(key string) bool { return strings.HasPrefix(key, "packs/") }

func (k *bucket) count(key string, bytes int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.received.puts++
	k.received.bytes += bytes
	switch {
	case isPack(key):
		k.received.packs++
	case strings.HasPrefix(key, "points/"):
		k.received.points++
	}
}

func (k *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Amz-Request-Id", "bench")
	w.Header().Set("Etag", `"bench"`)
	key := strings.TrimPrefix(r.URL.Path, bucketPath+"/")
	var err error
	switch {
	case r.URL.Path == bucketPath:
		err = k.list(w, r.URL.Query().Get("prefix"))
	case !filepath.IsLocal(key):
		err = iofs.ErrNotExist
	case r.Method == http.MethodPut:
		k.count(key, r.ContentLength)
		err = k.put(key, r)
	case r.Method == http.MethodDelete:
		err = os.Remove(k.path(key))
	default:
		err = k.get(w, r, key)
	}
	if errors.Is(err, iofs.ErrNotExist) {
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	} else if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (k *bucket) put(key string, r *http.Request) error {
	if err := os.MkdirAll(filepath.Dir(k.path(key)), 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(k.dir, "put")
	if err != nil {
		return err
	}
	var to io.Writer = f
	if k.hollow && isPack(key) {
		to = io.Discard
	}
	// The struct hides ReadFrom, whose small buffer would cost many more system calls.
	size, err := io.CopyBuffer(struct{ io.Writer }{to}, r.Body, make([]byte, 256<<10))
	if err := errors.Join(err, f.Truncate(size), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), k.path(key))
}

func (k *bucket) get(w http.ResponseWriter, r *http.Request, key string) error {
	f, err := os.Open(k.path(key))
	if err != nil {
		return err
	}
	defer f.Close() // it was read only
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, f)
	return nil
}

// list responds with a single page.
func (k *bucket) list(w io.Writer, prefix string) error {
	type object struct {
		Key          string
		Size         int64
		LastModified time.Time
	}
	var page struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []object
	}
	if err := os.MkdirAll(k.path(""), 0o755); err != nil {
		return err
	}
	err := iofs.WalkDir(os.DirFS(k.path("")), ".", func(key string, entry iofs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasPrefix(key, prefix) {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			page.Contents = append(page.Contents, object{key, info.Size(), info.ModTime()})
		}
		return err
	})
	if err != nil {
		return err
	}
	return xml.NewEncoder(w).Encode(page)
}

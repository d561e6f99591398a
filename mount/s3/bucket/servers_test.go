package bucket

import (
	"context"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

func TestGateway(t *testing.T) {
	testkit.Slow(t)
	c := startGateway(t, (*httptest.Server).Start)
	testServer(t, c)
	testMissing(t, open(t, c)) // without a prefix

	c.URL = strings.Replace(c.URL, "http:", "https:", 1)
	want(t, put(t.Context(), open(t, c)), fs.KindUnavailable, "does not speak TLS")
}

func TestGatewayOverTLS(t *testing.T) {
	testkit.Slow(t)
	c := startGateway(t, (*httptest.Server).StartTLS)
	testServer(t, c)

	c.CA = ""
	want(t, put(t.Context(), open(t, c)), fs.KindUnavailable, "(CA)")
}

// TestOtherServer tests any server, below random prefixes. WAKEFS_TEST_BUCKET_URL names a bucket
// that exists, and the other variables give the rest of its Config.
func TestOtherServer(t *testing.T) {
	c := Config{
		URL:          os.Getenv("WAKEFS_TEST_BUCKET_URL"),
		Region:       os.Getenv("WAKEFS_TEST_BUCKET_REGION"),
		KeyID:        os.Getenv("WAKEFS_TEST_BUCKET_KEY_ID"),
		Secret:       os.Getenv("WAKEFS_TEST_BUCKET_SECRET"),
		SessionToken: os.Getenv("WAKEFS_TEST_BUCKET_TOKEN"),
		CA:           os.Getenv("WAKEFS_TEST_BUCKET_CA"),
	}
	if c.URL == "" {
		t.Skip("WAKEFS_TEST_BUCKET_URL is not set")
	}
	testServer(t, c)
}

func open(t testing.TB, c Config) *S3 {
	s := must(Open(c))
	t.Cleanup(s.Close)
	return s
}

// testServer runs the conformance suite, and provokes the server's own errors.
func testServer(t *testing.T, c Config) {
	fresh := func(t *testing.T) *S3 {
		below := c
		below.URL += "/test " + rand.Text()
		s := open(t, below)
		t.Cleanup(func() { want(t, deleteAll(context.Background(), s), success) })
		return s
	}
	conform(t, func(t *testing.T) Bucket { return fresh(t) })
	t.Run("wrong secret", func(t *testing.T) {
		wrong := c
		wrong.URL += "/" + rand.Text()
		wrong.Secret += "x"
		s := open(t, wrong)
		want(t, s.Put(t.Context(), "a", noise(8<<20)), fs.KindPermission)
		for _, call := range calls {
			want(t, call(t.Context(), s), fs.KindPermission)
		}
	})
	t.Run("no bucket", func(t *testing.T) {
		s := open(t, c)
		s.endpoint.Load().bucket = strings.ToLower(rand.Text())
		for _, call := range calls {
			want(t, call(t.Context(), s), fs.KindInvalid, "create the bucket")
		}
	})
	t.Run("damaged upload", func(t *testing.T) {
		s := fresh(t)
		wantNames(t, s, "") // learns the region
		data := noise(100_000)
		attempts := 0
		// The hook runs before each attempt: it damages the first, and repairs the second.
		s.transport.Proxy = func(r *http.Request) (*url.URL, error) {
			attempts++
			data[0] ^= 1
			return http.ProxyFromEnvironment(r)
		}
		want(t, s.Put(t.Context(), "a", data), success)
		if attempts < 2 {
			t.Error("the server stored a damaged upload")
		}
	})
}

type disks map[fs.ServerID]fs.ShardStore

func (d disks) Server(id fs.ServerID) (fs.ShardStore, error) { return d[id], nil }

type plainText struct{}

func (plainText) Seal(_ string, b []byte) ([]byte, error)   { return b, nil }
func (plainText) Unseal(_ string, b []byte) ([]byte, error) { return b, nil }

// newFileSystem returns what a gateway needs of a file system, in memory.
func newFileSystem(t *testing.T) (s3.Options, accesskey.Key) {
	ctx := t.Context()
	servers := disks{1: chunks.NewMem(1), 2: chunks.NewMem(2), 3: chunks.NewMem(3)}
	node := must(meta.Memory(meta.Options{Servers: servers, ServerTTL: time.Hour}))
	t.Cleanup(func() { _ = node.Close() })
	session := func() fs.Meta { return must(node.OpenSession(ctx, "test")) }
	m := session()
	var reports []fs.ServerStatus
	for id := range fs.ServerID(3) {
		add := &fs.PutServer{Info: fs.ServerInfo{UUID: fmt.Sprint("disk", id), Domain: fmt.Sprint("host/", id)}}
		must(m.Propose(ctx, &fs.Tx{Ops: []fs.Op{add}}, fs.Committed))
		reports = append(reports, must(servers[id+1].Status(ctx)))
	}
	stripes := client.NewStripes(m, servers, 1)
	testkit.Until(t, "groups are formed", func() bool {
		placement := must(m.ReportStatus(ctx, reports))
		stripes.SetMap(placement)
		return len(placement.PGs) > 0
	})
	keys := accesskey.NewRing(m, plainText{})
	key := must(keys.Add(ctx, accesskey.Key{Name: "test", AllBuckets: true, GIDs: []uint32{0}}))
	return s3.Options{
		Writer: session(), Reader: session(), Stripes: stripes, Keys: keys,
		Clock: func() int64 { return time.Now().UnixNano() },
		Log:   slog.New(slog.NewTextHandler(t.Output(), nil)),
	}, key
}

// startGateway starts wakefs's own S3 server with one bucket.
func startGateway(t *testing.T, start func(*httptest.Server)) Config {
	options, key := newFileSystem(t)
	gateway := s3.New(options)
	var running sync.WaitGroup
	running.Go(func() { gateway.Run(t.Context()) })
	t.Cleanup(running.Wait)
	server := httptest.NewUnstartedServer(gateway)
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	start(server)
	t.Cleanup(server.Close)
	admin := &s3test.Client{Endpoint: server.URL, KeyID: key.ID, Secret: key.Secret, HTTP: server.Client()}
	must(admin.OK(t.Context(), "PUT", "bkt", nil))
	c := Config{URL: server.URL + "/bkt", KeyID: key.ID, Secret: key.Secret}
	if cert := server.Certificate(); cert != nil {
		c.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}))
	}
	return c
}

package sdktest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestMain(m *testing.M) {
	worker.Main()
	os.Exit(m.Run())
}

// domain is in the certificate of package httptest, with all names below it. No name is ever
// resolved: every connection goes to the node.
const domain = "example.com"

// server is a node that serves S3.
type server struct {
	admin.NewS3Key
	secure    bool
	transport *http.Transport
	kinds     sync.Map // the values of x-amz-content-sha256 that PUTs had
}

// RoundTrip notes the kind of each body.
func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	if kind := r.Header.Get("X-Amz-Content-Sha256"); len(kind) == 64 {
		s.kinds.Store("hash", true)
	} else if r.Method == http.MethodPut {
		s.kinds.Store(kind, true)
	}
	return s.transport.RoundTrip(r)
}

func (s *server) wantKinds(t *testing.T, kinds ...string) {
	t.Helper()
	for _, kind := range kinds {
		if _, ok := s.kinds.Load(kind); !ok {
			t.Errorf("the SDK no longer sends bodies of the kind %s, which is thus untested", kind)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// bothWays runs a test against a node without TLS, and against one with.
func bothWays(t *testing.T, test func(*testing.T, *server)) {
	for name, secure := range map[string]bool{"http": false, "https": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t, secure))
		})
	}
}

func start(t *testing.T, secure bool) *server {
	dir, err := os.MkdirTemp("", "wakefs-test-") // short enough for a socket
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	s := &server{secure: secure, transport: &http.Transport{DisableCompression: true}}
	cfg := node.Config{
		Data: filepath.Join(dir, "data"), Disks: 3, Buffers: client.MinBuffers,
		S3: node.S3Config{Listen: "127.0.0.1:0", Domain: domain},
	}
	if secure {
		cfg.S3.Cert, cfg.S3.CertKey = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
		s.transport.TLSClientConfig = writeCertificate(t, cfg.S3.Cert, cfg.S3.CertKey)
	}
	n, err := node.Open(t.Context(), cfg, slog.New(slog.NewTextHandler(t.Output(),
		&slog.HandlerOptions{Level: slog.LevelWarn})))
	check(t, err)
	t.Cleanup(func() {
		s.transport.CloseIdleConnections()
		check(t, n.Close(context.Background()))
	})
	port := n.S3Endpoint()[strings.LastIndexByte(n.S3Endpoint(), ':'):]
	s.transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1"+port)
	}
	api := admin.Dial(admin.Socket(cfg.Data))
	defer api.Close()
	s.NewS3Key, err = admin.Call[admin.NewS3Key](t.Context(), api, "s3.key.add",
		admin.S3Key{Name: "sdk", GIDs: []uint32{0}, AllBuckets: true})
	check(t, err)
	return s
}

// writeCertificate saves the certificate of package httptest, and returns a client's settings.
func writeCertificate(t *testing.T, certFile, keyFile string) *tls.Config {
	donor := httptest.NewTLSServer(nil)
	defer donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	check(t, err)
	check(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}),
		0o600))
	check(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
	roots := x509.NewCertPool()
	roots.AddCert(donor.Certificate())
	return &tls.Config{RootCAs: roots}
}

// oddKeys are in order.
var oddKeys = []string{"a b+c", "a%2Fb", "a&<>\"'", "a/b=c;d?e#f", "line\nbreak", "~!*()@$,:", "ü/日本語"}

func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(b)
	return b
}

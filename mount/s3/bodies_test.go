package s3_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// begin sends the head of a PUT that announces size bytes.
func (w *world) begin(c net.Conn, target string, size int) {
	r := must(w.Request(w.t.Context(), "PUT", target, nil))
	fmt.Fprintf(c, "PUT /%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", target, r.Host, size)
	_ = r.Header.Write(c) // the response shows a failure
	fmt.Fprint(c, "\r\n")
}

func answer(c net.Conn) string {
	res := must(http.ReadResponse(bufio.NewReader(c), nil))
	_, code, _ := strings.Cut(string(must(io.ReadAll(res.Body))), "<Code>")
	code, _, _ = strings.Cut(code, "<")
	return strings.TrimSpace(fmt.Sprint(res.StatusCode, " ", code))
}

func TestABadUploadLeavesTheOldObject(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/f", "old")
	events := w.watch(allEvents)
	for _, data := range []string{"small", noise(1, 100<<10)} {
		const unsignedChunks = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
		chunk, size := fmt.Sprintf("%x\r\n%s\r\n", len(data), data), fmt.Sprint(len(data))
		w.want("400 BadDigest", "PUT", "bkt/f", data, "Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==")
		w.want("400 BadDigest", "PUT", "bkt/f", data, "X-Amz-Checksum-Crc64nvme", "AAAAAAAAAAA=")
		w.want("400 XAmzContentSHA256Mismatch", "PUT", "bkt/f", data, "X-Amz-Content-Sha256", strings.Repeat("0", 64))
		w.want("400 InvalidRequest", "PUT", "bkt/f", chunk+"0\r\n\r\n", "X-Amz-Decoded-Content-Length", size)
		for body, want := range map[string]string{
			chunk + "0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n": "400 BadDigest",
			chunk + "0\r\n\r\n":           "400 InvalidRequest",
			chunk:                         "400 IncompleteBody",
			chunk + "1\r\nx\r\n0\r\n\r\n": "400 IncompleteBody",
			"1\r\nx\r\n0\r\n\r\n":         "400 IncompleteBody",
		} {
			w.want(want, "PUT", "bkt/f", body, "X-Amz-Content-Sha256", unsignedChunks, "X-Amz-Trailer",
				"x-amz-checksum-crc32",
				"X-Amz-Decoded-Content-Length", size)
		}
		w.want("403 SignatureDoesNotMatch", "PUT", "bkt/f", chunk+"0\r\n\r\n", "X-Amz-Content-Sha256",
			"STREAMING-AWS4-HMAC-SHA256-PAYLOAD")
	}
	c := must(net.Dial("tcp", strings.TrimPrefix(w.Endpoint, "http://"))).(*net.TCPConn)
	defer c.Close()
	w.begin(c, "bkt/f", 2*fs.MaxStripe)
	must(io.WriteString(c, noise(2, fs.MaxStripe+1)))
	testkit.Until(t, "the first stripe is stored", func() bool { return w.shards.Load() == 3 })
	_ = c.CloseWrite()
	if answer(c) != "400 IncompleteBody" {
		t.Error("a cut upload was not refused as incomplete")
	}
	w.has("bkt/f", "old")
	events()
	if w.shards.Load() > 0 || w.stripes.FreeBuffers() != client.DefaultBuffers {
		t.Errorf("%d shards are left, and %d bytes of buffers are free", w.shards.Load(), w.stripes.FreeBuffers())
	}
}

// pipes is a listener for virtual time.
type pipes struct {
	conns chan net.Conn
	once  sync.Once
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (p *pipes) Close() error   { p.once.Do(func() { close(p.conns) }); return nil }

func (p *pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p *pipes) dial() net.Conn {
	ours, theirs := net.Pipe()
	p.conns <- theirs
	return ours
}

func TestSlowUploads(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w, l := newFileSystem(t), &pipes{conns: make(chan net.Conn)}
		w.Client = w.serve(l, w.session)
		must(w.files.MkdirAll(t.Context(), &fs.Cred{}, "/bkt", 0o755))
		// 64 uploads announce 1 GiB each. Those that get a buffer stall, and the others wait for it.
		outcomes := make(chan string)
		for i := range 64 {
			c := l.dial()
			w.begin(c, fmt.Sprint("bkt/", i), 1<<30)
			go func() {
				defer c.Close()
				outcomes <- answer(c)
			}()
		}
		synctest.Wait()
		const share = client.DefaultBuffers / 2 * 3 / 4
		if held := client.DefaultBuffers - w.stripes.FreeBuffers(); held != share {
			t.Errorf("they hold %d bytes of buffers, want their user's share of %d", held, share)
		}
		count := map[string]int{}
		for range 64 {
			count[<-outcomes]++
		}
		const buffers = share/fs.MaxStripe + 1 // with the spare one
		if count["400 RequestTimeout"] != buffers || count["503 SlowDown"] != 64-buffers {
			t.Errorf("the outcomes are %v", count)
		}

		// One that trickles gives its large buffer back, and succeeds.
		c, data := l.dial(), noise(1, 600<<10)
		defer c.Close()
		w.begin(c, "bkt/slow", len(data))
		for i := range 4 {
			time.Sleep(20 * time.Second)
			must(io.WriteString(c, data[i:i+1]))
		}
		synctest.Wait()
		if client.DefaultBuffers-w.stripes.FreeBuffers() > 512<<10 {
			t.Errorf("a slow upload holds %d bytes", client.DefaultBuffers-w.stripes.FreeBuffers())
		}
		must(io.WriteString(c, data[4:]))
		if got := answer(c); got != "200" || string(must(w.files.ReadFile(t.Context(), w.attr("/bkt/slow").Ino,
			1<<20))) != data {
			t.Errorf("the slow upload ended with %s", got)
		}
	})
}

// The stalled uploads of several users hold all the memory for uploads.
func TestStalledUploadsDoNotStopAnotherUser(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w, l := newFileSystem(t), &pipes{conns: make(chan net.Conn)}
		w.Client = w.serve(l, w.session)
		must(w.files.MkdirAll(t.Context(), &fs.Cred{}, "/bkt", 0o755))
		w.chmod("/bkt", 0o777)
		user := func(uid uint32) *world {
			return w.as(accesskey.Key{Name: fmt.Sprint("u", uid), UID: uid, GIDs: []uint32{uid}, AllBuckets: true})
		}

		var stalled sync.WaitGroup
		defer stalled.Wait()
		other := user(1000)
		for _, staller := range []*world{user(1), user(2), user(3)} {
			for i := range 20 {
				c := l.dial()
				staller.begin(c, fmt.Sprint("bkt/", i), 1<<30)
				stalled.Go(func() {
					defer c.Close()
					answer(c)
				})
			}
		}
		synctest.Wait()
		if w.stripes.FreeBuffers() != client.DefaultBuffers/2 {
			t.Errorf("%d bytes of buffers are free, want half", w.stripes.FreeBuffers())
		}

		began, data := time.Now(), noise(1, 5<<20)
		var uploads sync.WaitGroup
		for i := range 4 {
			uploads.Go(func() {
				c, name := l.dial(), fmt.Sprint("bkt/other", i)
				defer c.Close()
				other.begin(c, name, len(data))
				must(io.WriteString(c, data))
				if got := answer(c); got != "200" || string(must(w.files.ReadFile(t.Context(), w.attr("/"+name).Ino, 8<<20))) != data {
					t.Errorf("the other user's upload ended with %s", got)
				}
			})
		}
		uploads.Wait()
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the other user has waited %v", took)
		}
	})
}

package e2e

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// relay forwards a mount's connections to the node's socket, and can cut or stall them.
type relay struct {
	dir string // looks like a data directory

	stalled   sync.RWMutex // write-locked while nothing reaches the mount
	delivered atomic.Int64 // bytes that have been passed to the mount

	mu    sync.Mutex
	links []*relayLink
}

type relayLink struct {
	mount, node net.Conn
	silent      atomic.Bool // hide the disconnect from the node
}

func startRelay(t *testing.T, n *testNode) *relay {
	t.Helper()
	dir, err := os.MkdirTemp(n.dir, "relay")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", admin.Socket(dir))
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{dir: dir}
	var accepting, copying sync.WaitGroup
	accepting.Go(func() {
		for mount, err := l.Accept(); err == nil; mount, err = l.Accept() {
			node, err := net.Dial("unix", admin.Socket(n.data))
			if err != nil { // the node has ended
				mount.Close()
				continue
			}
			link := &relayLink{mount: mount, node: node}
			r.mu.Lock()
			r.links = append(r.links, link)
			r.mu.Unlock()
			copying.Go(func() {
				_, _ = io.Copy(node, mount) // it ends with either connection
				if !link.silent.Load() {
					node.Close()
				}
			})
			copying.Go(func() {
				_, _ = io.Copy(gatedWriter{mount, r.stalled.RLocker(), &r.delivered}, node)
				mount.Close()
				_, _ = io.Copy(io.Discard, node)
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		accepting.Wait()
		for _, link := range r.links {
			link.mount.Close()
			link.node.Close()
		}
		copying.Wait()
	})
	return r
}

// cut ends the mount's connections. With silent they stay open for the node, as behind a router
// that has forgotten them.
func (r *relay) cut(silent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, link := range r.links {
		link.silent.Store(silent)
		link.mount.Close()
	}
}

// stall holds back what the node sends for a while. It returns at once, and closes over at the end.
func (r *relay) stall(d time.Duration) (over <-chan struct{}) {
	done := make(chan struct{})
	r.stalled.Lock()
	time.AfterFunc(d, func() {
		r.stalled.Unlock()
		close(done)
	})
	return done
}

// gatedWriter writes under a lock, and counts the bytes.
type gatedWriter struct {
	to    io.Writer
	gate  sync.Locker
	bytes *atomic.Int64
}

func (w gatedWriter) Write(p []byte) (int, error) {
	w.gate.Lock()
	defer w.gate.Unlock()
	w.bytes.Add(int64(len(p)))
	return w.to.Write(p)
}

package raftlog

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// plainStreams implements Streams directly on a network.
type plainStreams struct {
	net.Listener
	dial wire.Dialer
}

func (s plainStreams) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return s.dial(ctx, addr)
}

func plainTransport(t *testing.T, m *wire.Memory, name string) *transport {
	t.Helper()
	l, err := m.Listen(name)
	if err != nil {
		t.Fatal(err)
	}
	o := Config{Name: name, Streams: plainStreams{l, m.DialFrom(name)}, Election: 500 * time.Millisecond}
	links := newTransport(&o, openConfigTracker(&datadir.Dir{FS: disk.NewMem()}, name), memLogOf(t, 0, 0, 0).wal, hclog.NewNullLogger())
	t.Cleanup(func() { _ = links.Close() })
	return links
}

// TestPipelineSendDoesNotBlockAfterRejection keeps sending after a rejection without reading the
// responses, as raft may do.
func TestPipelineSendDoesNotBlockAfterRejection(t *testing.T) {
	m := wire.NewMemory()
	a, b := plainTransport(t, m, "a"), plainTransport(t, m, "b")
	go func() {
		for term := uint64(1); ; term++ {
			select {
			case rpc := <-b.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Term: term}, nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
	p, err := a.AppendEntriesPipeline("b", "b")
	if err != nil {
		t.Fatal(err)
	}
	const n = 10
	sent := make(chan error, 1)
	go func() {
		var err error
		for range n {
			if err == nil {
				_, err = p.AppendEntries(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
			}
		}
		sent <- err
	}()
	select {
	case err := <-sent:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("sending blocks until the responses are read")
	}
	for i := range uint64(n) {
		if f := <-p.Consumer(); f.Response().Term != i+1 {
			t.Errorf("response %d belongs to request %d", i+1, f.Response().Term)
		}
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
}

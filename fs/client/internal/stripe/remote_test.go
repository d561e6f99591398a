package stripe_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// silentServer is a server that can stop responding.
type silentServer struct {
	fs.ShardStore
	silent   bool
	requests int
}

func (m *silentServer) Server(fs.ServerID) (fs.ShardStore, error) { return m, nil }

func (m *silentServer) Get(ctx context.Context, _ fs.ShardAddr, _ int, _ []byte) error {
	m.requests++
	if m.silent {
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

// TestReadBackoff checks that an unresponsive server delays readers only occasionally, and is used
// again once it recovers.
func TestReadBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &silentServer{silent: true}
		servers := stripe.WithTimeouts(m)
		read := func() (took time.Duration, err error) {
			s, err := servers.Server(1)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			err = s.Get(t.Context(), fs.ShardAddr{}, 0, nil)
			return time.Since(began), err
		}
		waited := time.Duration(0)
		for range 600 {
			took, err := read()
			if fs.KindOf(err) != fs.KindUnavailable {
				t.Fatalf("a silent server: %v", err)
			}
			waited += took
			time.Sleep(time.Second)
		}
		if m.requests > 20 || waited > 20*time.Second {
			t.Errorf("in ten minutes the server got %d requests, and readers waited %v", m.requests, waited)
		}
		m.silent = false
		time.Sleep(time.Minute)
		if _, err := read(); err != nil {
			t.Errorf("after the server recovered: %v", err)
		}
	})
}

package node

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// TestCloseEndsWaitingCalls stops a node during a call that waits as long as it may, as
// `wakefs node list` does without a quorum.
func TestCloseEndsWaitingCalls(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		n := newNode(Config{}, thisMachine(), log)
		n.wire = wire.NewServer(wire.ServerOptions{Log: log})
		waiting := make(chan struct{})
		n.wire.Handle("wait", func(ctx context.Context, _ []byte) ([]byte, error) {
			close(waiting)
			<-ctx.Done()
			return nil, ctx.Err()
		})
		network := wire.NewMemory()
		l, err := network.Listen("node")
		if err != nil {
			t.Fatal(err)
		}
		go n.wire.Serve(l) // always ErrServerClosed
		caller := wire.NewAdmin(wire.ClientOptions{Dial: network.Dial, Ping: time.Hour}, "node")
		defer caller.Close()
		go caller.Call(t.Context(), "wait", nil)
		<-waiting

		began := time.Now()
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the node stopped after %v", took)
		}
	})
}

package node

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/meta"
)

func TestLeaderVerifiesMetadataDaily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{process: process{log: slog.New(slog.DiscardHandler)}}
		var err1, err2 error
		n.meta, err1 = meta.Memory(meta.Options{FixedPlacement: true})
		n.trust, err2 = trust.Open(disk.NewMem(), "node", []byte("key"), time.Now)
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		defer n.meta.Close()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		began := time.Now()
		go n.scrubMetadata(ctx)
		for _, c := range []struct{ now, last time.Duration }{{2, 1}, {24, 1}, {26, 25}, {50, 49}} {
			time.Sleep(time.Until(began.Add(c.now * time.Hour)))
			if at := n.scrub.at.Load(); at == nil || at.Sub(began) != c.last*time.Hour {
				t.Errorf("after %d hours the last scrub was at %v, want after %d", c.now, at, c.last)
			}
		}
	})
}

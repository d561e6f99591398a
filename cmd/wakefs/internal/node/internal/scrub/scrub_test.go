package scrub

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

func TestLeaderVerifiesMetadataDaily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, err1 := meta.Memory(meta.Options{FixedPlacement: true})
		a, err2 := trust.Open(disk.NewMem(), "node", []byte("key"), time.Now)
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		sc := New(m, nil, peers.NewSet("node", "", a, nil, wire.ClientOptions{}), nil, nil, slog.New(slog.DiscardHandler))
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		began := time.Now()
		go sc.RunMetadata(ctx)
		for _, c := range []struct{ now, last time.Duration }{{2, 1}, {24, 1}, {26, 25}, {50, 49}} {
			time.Sleep(time.Until(began.Add(c.now * time.Hour)))
			if at := sc.at.Load(); at == nil || at.Sub(began) != c.last*time.Hour {
				t.Errorf("after %d hours the last scrub was at %v, want after %d", c.now, at, c.last)
			}
		}
	})
}

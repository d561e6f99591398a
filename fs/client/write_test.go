package client_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

func TestWriteLargerThanTheBuffers(t *testing.T) {
	data := make([]byte, client.MinBuffers+fs.MaxStripe+12345)
	rand.NewChaCha8([32]byte{}).Read(data)

	for _, c := range []struct{ function, atEnd bool }{{false, false}, {true, true}} {
		synctest.Test(t, func(t *testing.T) {
			w := testcluster.New(t)
			w.Stripes.LimitBuffers(client.MinBuffers)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatalf("%+v: %v", c, err)
				}
			}

			files := w.Client
			if c.function {
				files = client.New(client.Options{
					Meta: w.Meta.Speculate(fs.SpeculateOptions{}), Stripes: w.Stripes, Clock: w.Clock.Load,
				})
			}
			h, _, err := files.Create(ctx, testcluster.Root, fs.RootIno, "f", 0o644, 0, client.Write)
			must(err)
			must(h.WriteAt(ctx, data[:7], 0, c.atEnd))
			must(h.WriteAt(ctx, data[7:], 7, c.atEnd))
			if err := h.WriteAt(ctx, data, fs.MaxSize-2*fs.MaxStripe, false); fs.KindOf(err) != fs.KindTooBig {
				t.Errorf("%+v: a write across the largest size: %v", c, err)
			}
			must(h.Release(ctx))

			got, err := files.ReadFile(ctx, h.Ino(), int64(len(data)))
			must(err)
			if !bytes.Equal(got, data) || w.Stripes.FreeBuffers() != client.MinBuffers {
				t.Errorf("%+v: wrong content, or only %d bytes are free", c, w.Stripes.FreeBuffers())
			}
		})
	}
}

// TestWritersOfOneFileShareLittleMemory has writers that get their memory together. The first one
// starts a buffer, so that the others need more than they have asked for.
func TestWritersOfOneFileShareLittleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers, size = 64, 512 << 10
		w := testcluster.New(t)
		w.Stripes.LimitBuffers(client.MinBuffers)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		openInFunction := func(name string) *client.Handle {
			c := client.New(client.Options{
				Meta: w.Meta.Speculate(fs.SpeculateOptions{}), Stripes: w.Stripes, Clock: w.Clock.Load,
			})
			h, _, err := c.Create(ctx, testcluster.Root, fs.RootIno, name, 0o644, 0, client.Write)
			if err != nil {
				t.Fatal(err)
			}
			return h
		}

		other, h := openInFunction("other"), openInFunction("f")
		if err := other.WriteAt(ctx, make([]byte, 2*fs.MaxStripe), 0, false); err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		for i := range int64(writers) {
			running.Go(func() {
				if err := h.WriteAt(ctx, make([]byte, size), i*size, false); err != nil {
					t.Errorf("writer %d: %v", i, err)
				}
			})
		}

		synctest.Wait()
		if err := other.Release(ctx); err != nil {
			t.Error(err)
		}
		running.Wait()
	})
}

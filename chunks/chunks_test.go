package chunks_test

import (
	"context"
	"errors"
	"testing"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/conformance/shardstore"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

func open(t testing.TB, d disk.FS, o segment.Options) *chunks.Server {
	t.Helper()
	s, err := chunks.Open(chunks.Options{ID: 7, Disk: d, Segment: o, ScrubRate: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func realDisk(t testing.TB) *disk.Real {
	t.Helper()
	d, err := disk.MakeReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

func TestConformance(t *testing.T) {
	testkit.Slow(t)
	small := segment.Options{SegmentSize: 1 << 20}
	for name, f := range map[string]func(t *testing.T) fs.ShardStore{
		"Real": func(t *testing.T) fs.ShardStore { return open(t, realDisk(t), segment.Options{}) },
		"Disk": func(t *testing.T) fs.ShardStore { return open(t, disk.NewMem(), small) },
		"Mem":  func(*testing.T) fs.ShardStore { return chunks.NewMem(7) },
	} {
		t.Run(name, func(t *testing.T) { shardstore.Run(t, f) })
	}
}

func TestAbsent(t *testing.T) {
	var s fs.ShardStore = chunks.Absent{ID: 3, Err: errors.New("no such directory")}
	if err := s.Put(t.Context(), fs.ShardAddr{}, fs.Owner{}, nil); !errors.Is(err, fs.KindUnavailable) {
		t.Fatal(err)
	}
	st, err := s.Status(t.Context())
	if err != nil || st.ID != 3 || st.Failed == "" {
		t.Fatalf("%+v %v", st, err)
	}
}

// TestReserve checks that Mem and a real server report and reserve space alike.
func TestReserve(t *testing.T) {
	mem, small := chunks.NewMem(7), disk.NewMem()
	mem.SetCapacity(30 << 20)
	small.SetCapacity(30 << 20)
	for name, s := range map[string]fs.ShardStore{"Mem": mem, "Disk": open(t, small, segment.Options{})} {
		put := func(ctx context.Context, i uint64) error {
			return s.Put(ctx, fs.ShardAddr{Stripe: fs.StripeID(i + 1)}, fs.Owner{}, make([]byte, 2<<20))
		}
		st, err := s.Status(t.Context())
		if err != nil || st.Free != st.Capacity {
			t.Fatalf("%s is empty, and has %+v, %v", name, st, err)
		}
		fit := st.Free / (2 << 20)
		for i := range fit {
			if err := put(t.Context(), i); err != nil {
				t.Fatalf("%s refuses shard %d of the %d that fit: %v", name, i, fit, err)
			}
		}
		if err := put(t.Context(), fit); !errors.Is(err, fs.KindNoSpace) {
			t.Errorf("%s is full, and an ordinary Put gets %v", name, err)
		}
		if err := put(fs.WithReserve(t.Context()), fit); err != nil {
			t.Errorf("%s does not give up its reserve: %v", name, err)
		}
	}
}

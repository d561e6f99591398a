package node

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount/frontend"
)

func TestSmallestMemoryIsEnoughForEachPart(t *testing.T) {
	node := (&Config{Memory: frontend.MinMemory}).sizes()
	if node.Buffers < client.MinBuffers || node.ReadCache < 8<<20 || node.BackgroundRequests() < 8 {
		t.Errorf("too small: %+v", node)
	}
	// Machines with a token for one folder get a quarter of it, and relays must leave most of it.
	if node.bulk/4 < wire.MaxFrame || node.relayed > node.bulk/4 || node.relayedStripes() < 1 {
		t.Errorf("too small for other machines: %+v", node)
	}
}

func TestWriteBuffersKeepTheirSize(t *testing.T) {
	usual := (&Config{}).sizes()
	for _, bytes := range []int64{client.MinBuffers, 1 << 30} {
		s := (&Config{Buffers: uint64(bytes)}).sizes()
		if s.Buffers != bytes || s.Heap-s.Buffers < usual.Heap-usual.Buffers {
			t.Errorf("with write buffers of %d bytes: %+v", bytes, s)
		}
	}
}

func TestOwnerBudgetWithADecimalComma(t *testing.T) {
	for _, values := range [][]string{{"cpu=1h", "memory=1", "5GiB"}, {"cpu=1h,memory=1,5GiB"}} {
		got, err := (&Config{OwnerBudget: values}).ownerBudget()
		if err != nil || got.Memory != 3<<29 || got.CPU != int64(time.Hour) {
			t.Errorf("%q: %+v, %v", values, got, err)
		}
	}
	if got, err := (&Config{OwnerBudget: []string{""}}).ownerBudget(); err == nil {
		t.Errorf("an empty value gives %+v", got)
	}
}

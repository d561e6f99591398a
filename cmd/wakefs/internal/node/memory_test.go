package node

import (
	"testing"

	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/wire"
)

func TestSmallestMemoryIsEnoughForEachPart(t *testing.T) {
	node, mount := (&Config{Memory: MinMemory}).sizes(), (&AttachConfig{Memory: MinMemory}).sizes()
	for _, s := range []sizes{node, mount} {
		if s.buffers < client.MinBuffers || s.readCache < 8<<20 || s.backgroundRequests() < 8 {
			t.Errorf("too small: %+v", s)
		}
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
		if s.buffers != bytes || s.heap-s.buffers < usual.heap-usual.buffers {
			t.Errorf("with write buffers of %d bytes: %+v", bytes, s)
		}
	}
}

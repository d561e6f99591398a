package node

import (
	"testing"

	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/frontend"
)

func TestSmallestMemoryIsEnoughForEachPart(t *testing.T) {
	s := (&AttachConfig{Memory: frontend.MinMemory}).sizes()
	if s.Buffers < client.MinBuffers || s.ReadCache < 8<<20 || s.BackgroundRequests() < 8 {
		t.Errorf("too small: %+v", s)
	}
}

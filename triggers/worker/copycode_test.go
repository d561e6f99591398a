package worker

import (
	"bytes"
	"testing"
)

func TestCodeLeavesMemoryToTheNode(t *testing.T) {
	code := make([]byte, 40<<20)
	for free, want := range map[int64]error{35 << 20: ErrNoRoomForCode, 100 << 20: nil} {
		var memory bytes.Buffer
		left := func() int64 { return free - int64(memory.Len()) }
		err := copyCode(&memory, bytes.NewReader(code), func() (int64, int64) { return 400 << 20, left() })
		if err != want || left() < codeStep || (err == nil && memory.Len() != len(code)) {
			t.Errorf("with %d bytes free: %d are copied, %v", free, memory.Len(), err)
		}
	}
}

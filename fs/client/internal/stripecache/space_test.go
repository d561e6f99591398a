package stripecache

import (
	"fmt"
	"testing"
)

func TestLeavesRoomOnItsDisk(t *testing.T) {
	const length, capacity = 64 << 10, 1 << 20
	inWorld(t, length, 1000, func(w *world) {
		w.mem.SetCapacity(capacity)
		for stripe := range 60 {
			if 40 <= stripe && stripe < 45 { // another program takes the room that is left
				w.mem.SetForeign(int64(stripe-39) * (capacity / 10))
			}
			w.read(stripe, 0, length)

			room, err := w.mem.Space()
			w.must(err)
			// The cache counts up to two blocks for a copy that this disk does not charge.
			if room.Free < capacity/10-4*blockSize || (stripe > 20 && room.Free > capacity/4) {
				w.must(fmt.Errorf("after stripe %d, %d bytes of %d are free", stripe, room.Free, capacity))
			}
			if !w.read(stripe, 0, length) {
				w.must(fmt.Errorf("stripe %d was not kept", stripe))
			}
		}
	})
}

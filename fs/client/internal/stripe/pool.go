package stripe

import (
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// bufferSizes are the size classes of the pool. Most files are small, so a buffer starts small.
var bufferSizes = [...]int{32 << 10, 512 << 10, fs.MaxStripe}

var bufferPools [len(bufferSizes)]sync.Pool

// GetBuffer returns an empty slice with capacity for at least n bytes, n ≤ fs.MaxStripe.
func GetBuffer(n int) []byte {
	for i, size := range bufferSizes {
		if n <= size {
			if p, _ := bufferPools[i].Get().(*[]byte); p != nil {
				return (*p)[:0]
			}
			return make([]byte, 0, size)
		}
	}
	panic("stripe: buffer larger than a stripe")
}

// BufferSize returns the capacity of GetBuffer(n).
func BufferSize(n int) int64 {
	for _, size := range bufferSizes {
		if n <= size {
			return int64(size)
		}
	}
	panic("stripe: buffer larger than a stripe")
}

// PutBuffer returns a buffer from GetBuffer to the pool. The caller must hold no other reference to
// it.
func PutBuffer(b []byte) {
	for i, size := range bufferSizes {
		if cap(b) == size {
			b = b[:0]
			bufferPools[i].Put(&b)
			return
		}
	}
}

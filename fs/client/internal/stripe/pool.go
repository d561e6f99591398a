package stripe

import (
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// The capacities of buffers: most files are small, so a buffer begins small.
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

// BufferSize is the capacity that GetBuffer gives for n bytes.
func BufferSize(n int) int64 {
	for _, size := range bufferSizes {
		if n <= size {
			return int64(size)
		}
	}
	panic("stripe: buffer larger than a stripe")
}

// PutBuffer returns what GetBuffer gave. Nothing may refer to it any more.
func PutBuffer(b []byte) {
	for i, size := range bufferSizes {
		if cap(b) == size {
			b = b[:0]
			bufferPools[i].Put(&b)
			return
		}
	}
}

package frontend

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/sysmem"
)

// A process has one figure for its memory, and its buffers and caches are parts of it. The parts
// are limits that are rarely reached together, so they add up to more than the whole. The workers
// of functions are other processes, and get what the machine has left.

// MinMemory is the least memory that a process can work with, in bytes.
const MinMemory = 128 << 20

// ErrLittleMemory is the error for a setting below MinMemory.
var ErrLittleMemory = fs.BadConfig("--memory: need at least %dMiB", MinMemory>>20)

// FitMemory lowers a default to two fifths of what the machine and the cgroups of this process
// allow.
func FitMemory(bytes uint64) uint64 {
	total, _ := sysmem.ThisMachine().Measure()
	if total == 0 {
		return bytes
	}
	return max(MinMemory, min(bytes, uint64(total)/5*2))
}

// codeMemory is what the pages of the binary take, in bytes.
const codeMemory = 32 << 20

// fuseRequestMemory is what a background request of the kernel pins, in bytes.
const fuseRequestMemory = 1 << 20

// Sizes are the parts of a process's memory that its frontend needs, in bytes.
type Sizes struct {
	Heap       int64 // all memory of Go's runtime, and so all of the following
	Buffers    int64 // for writes
	ReadCache  int64
	Background int64 // the kernel's read-ahead and other background requests
}

// Within sets the heap of a process that has all bytes of memory, and applies an operator's size of
// the write buffers, unless that is 0. What exceeds their share comes on top of the memory. With a
// keeper, the buffers are in shared memory instead of the heap.
func (s Sizes) Within(all int64, buffers uint64, keeper string) Sizes {
	s.Heap = all - codeMemory
	if buffers > 0 {
		s.Heap += max(0, int64(buffers)-s.Buffers)
		s.Buffers = int64(buffers)
	}
	if keeper != "" {
		s.Heap -= s.Buffers
	}
	return s
}

// maxBackground limits the kernel's background requests, however much memory there is.
const maxBackground = 64

// BackgroundRequests returns how many background requests the kernel may have at once.
func (s Sizes) BackgroundRequests() int {
	return int(min(maxBackground, s.Background/fuseRequestMemory))
}

package node

import (
	"cmp"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/sysmem"
)

// A process has one figure for its memory, and its buffers and caches are parts of it. The parts
// are limits that are rarely reached together, so they add up to more than the whole. The workers
// of functions are other processes, and get what the machine has left.

// Limits for Config.Memory and AttachConfig.Memory, in bytes. With the defaults, a busy process
// stays below 400 MB, a node together with a few workers.
const (
	MinMemory          = 128 << 20
	DefaultNodeMemory  = 256 << 20
	DefaultMountMemory = 320 << 20
)

var errLittleMemory = badConfig("--memory: need at least %dMiB", MinMemory>>20)

// FitMemory lowers a default to two fifths of what the machine and the cgroups of this process
// allow.
func FitMemory(bytes uint64) uint64 {
	total, _ := sysmem.ThisMachine().Measure()
	if total == 0 {
		return bytes
	}
	return max(MinMemory, min(bytes, uint64(total)/5*2))
}

// minTxMemory is what a node has for large transactions on any machine, in bytes.
const minTxMemory = 64 << 20

// txMemory returns the bytes for large transactions, such as that of a call with many files. They
// come on top of c.Memory, and may take what the machine has left. It is 0 if that is unknown.
func (c *Config) txMemory() int64 {
	total := sysmem.ProcessLimit()
	if total == 0 {
		return 0
	}
	return max(minTxMemory, total-int64(cmp.Or(c.Memory, DefaultNodeMemory)))
}

// codeMemory is what the pages of the binary take, in bytes.
const codeMemory = 32 << 20

// fuseRequestMemory is what a background request of the kernel pins, in bytes.
const fuseRequestMemory = 1 << 20

// sizes are the parts of a process's memory, in bytes.
type sizes struct {
	heap       int64 // all memory of Go's runtime, and so all of the following
	buffers    int64 // for writes
	readCache  int64
	background int64 // the kernel's read-ahead and other background requests

	// Only for a node.
	records, blocks int64 // the caches of the metadata
	bulk            int64 // requests of other machines
	relayed         int64 // their stripes; see client.Stripes.Relay
}

func (c *Config) sizes() sizes {
	all := int64(cmp.Or(c.Memory, DefaultNodeMemory))
	s := sizes{
		heap: all - codeMemory, buffers: all / 4, readCache: all / 8, background: all / 16,
		records: all / 32 * 3, blocks: all / 8, bulk: all / 2, relayed: all / 8,
	}
	return s.withBuffers(c.Buffers, c.Keeper)
}

func (c *AttachConfig) sizes() sizes {
	all := int64(cmp.Or(c.Memory, DefaultMountMemory))
	s := sizes{heap: all - codeMemory, buffers: all / 5 * 2, readCache: all / 5, background: all / 5}
	return s.withBuffers(c.Buffers, c.Keeper)
}

// withBuffers applies an operator's size of the write buffers, unless it is 0. What exceeds their
// share comes on top of the memory. With a keeper, they are in shared memory instead of the heap.
func (s sizes) withBuffers(bytes uint64, keeper string) sizes {
	if bytes > 0 {
		s.heap += max(0, int64(bytes)-s.buffers)
		s.buffers = int64(bytes)
	}
	if keeper != "" {
		s.heap -= s.buffers
	}
	return s
}

// maxBackground limits the kernel's background requests, however much memory there is.
const maxBackground = 64

func (s sizes) backgroundRequests() int {
	return int(min(maxBackground, s.background/fuseRequestMemory))
}
func (s sizes) relayedStripes() int { return int(s.relayed / fs.MaxStripe) }

// LimitProcess keeps the garbage of this process within c.Memory. It is for a process that runs
// nothing but the node.
func (c *Config) LimitProcess() { sysmem.LimitHeap(c.sizes().heap) }

// LimitProcess is like Config.LimitProcess.
func (c *AttachConfig) LimitProcess() { sysmem.LimitHeap(c.sizes().heap) }

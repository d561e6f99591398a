package node

import (
	"cmp"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/sysmem"
	"github.com/wakefs/wakefs/mount/frontend"
)

// DefaultMemory is the default of Config.Memory, in bytes. With it, a busy node stays below 400 MB,
// together with a few workers.
const DefaultMemory = 256 << 20

// minTxMemory is what a node has for large transactions on any machine, in bytes.
const minTxMemory = 64 << 20

// txMemory returns the bytes for large transactions, such as that of a call with many files. They
// come on top of c.Memory, and may take what the machine has left. It is 0 if that is unknown.
func (c *Config) txMemory() int64 {
	total := sysmem.ProcessLimit()
	if total == 0 {
		return 0
	}
	return max(minTxMemory, total-int64(cmp.Or(c.Memory, DefaultMemory)))
}

// sizes are the parts of a process's memory, in bytes.
type sizes struct {
	frontend.Sizes

	records, blocks int64 // the caches of the metadata
	bulk            int64 // requests of other machines
	relayed         int64 // their stripes; see client.Stripes.Relay
}

func (c *Config) sizes() sizes {
	all := int64(cmp.Or(c.Memory, DefaultMemory))
	front := frontend.Sizes{Buffers: all / 4, ReadCache: all / 8, Background: all / 16}
	return sizes{
		Sizes:   front.Within(all, c.Buffers, c.Keeper),
		records: all / 32 * 3, blocks: all / 8, bulk: all / 2, relayed: all / 8,
	}
}

func (s sizes) relayedStripes() int { return int(s.relayed / fs.MaxStripe) }

// LimitProcess keeps the garbage of this process within c.Memory. It is for a process that runs
// nothing but the node.
func (c *Config) LimitProcess() { sysmem.LimitHeap(c.sizes().Heap) }

package node

import (
	"cmp"

	"github.com/wakefs/wakefs/fs/sysmem"
	"github.com/wakefs/wakefs/mount/frontend"
)

// DefaultMountMemory is the default of AttachConfig.Memory, in bytes. With it, a busy process stays
// below 400 MB.
const DefaultMountMemory = 320 << 20

func (cfg *AttachConfig) sizes() frontend.Sizes {
	all := int64(cmp.Or(cfg.Memory, DefaultMountMemory))
	s := frontend.Sizes{Buffers: all / 5 * 2, ReadCache: all / 5, Background: all / 5}
	return s.Within(all, cfg.Buffers, cfg.Keeper)
}

// LimitProcess keeps the garbage of this process within cfg.Memory. It is for a process that runs
// nothing but the mount.
func (cfg *AttachConfig) LimitProcess() { sysmem.LimitHeap(cfg.sizes().Heap) }

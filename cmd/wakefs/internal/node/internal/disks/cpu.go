package disks

import (
	"sync"

	"github.com/prometheus/procfs"
)

// cpuMeter measures the idle fraction of the CPUs between its last two samples.
type cpuMeter struct {
	mu          sync.Mutex
	busy, total float64 // CPU seconds at the last sample
	share       float64
	known       bool
}

func (c *cpuMeter) sample() {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return
	}
	stat, err := proc.Stat()
	if err != nil {
		return
	}
	cpu := stat.CPUTotal
	// User includes guest time
	busy := cpu.User + cpu.Nice + cpu.System + cpu.IRQ + cpu.SoftIRQ + cpu.Steal
	total := busy + cpu.Idle + cpu.Iowait
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.total != 0 && total > c.total {
		c.share, c.known = max(0, 1-(busy-c.busy)/(total-c.total)), true
	}
	c.busy, c.total = busy, total
}

func (c *cpuMeter) idle() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.known {
		return 1
	}
	return c.share
}

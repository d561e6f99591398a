package disks

import (
	"os"
	"strconv"
	"strings"
	"sync"
)

// cpuMeter tells the share of idle CPU between its last two samples, from /proc/stat.
type cpuMeter struct {
	mu          sync.Mutex
	busy, total uint64 // jiffies at the last sample
	share       float64
	known       bool
}

func (c *cpuMeter) sample() {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return
	}
	line, _, _ := strings.Cut(string(b), "\n")
	var busy, total uint64
	for i, f := range strings.Fields(line) {
		v, err := strconv.ParseUint(f, 10, 64)
		if err != nil || i > 8 { // i 0 is "cpu"; behind steal come guest times, counted in user
			continue
		}
		total += v
		if i != 4 && i != 5 { // idle and iowait
			busy += v
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.total != 0 && total > c.total {
		c.share, c.known = 1-float64(busy-c.busy)/float64(total-c.total), true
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

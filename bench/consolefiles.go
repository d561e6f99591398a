package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// zipLarge downloads a folder that has the large upload twice.
func (b *bench) zipLarge(ctx context.Context, n *node, c *console) error {
	if _, err := n.folders("twice"); err != nil {
		return err
	}
	for _, name := range []string{"first", "second"} {
		err := os.Link(filepath.Join(n.mount, "large"), filepath.Join(n.mount, "twice", name))
		if err != nil {
			return err
		}
	}
	size := 10 * b.sizes.stream
	what := fmt.Sprintf("a zip of %d MiB", size>>20)
	took, err := b.zip(ctx, n, c, "twice", what, size)
	b.put(sample{metric{what, mibPerSecond, goal{}}, float64(size>>20) / took})
	return err
}

// zipMany downloads the folder of the many files.
func (b *bench) zipMany(ctx context.Context, n *node, c *console) error {
	const headers = 76 // bytes of an entry, at least
	files := b.growthCopies() * growthTree
	what := "a zip of " + thousands(int64(files)) + " empty files"
	took, err := b.zip(ctx, n, c, "many", what, int64(files)*headers)
	b.put(sample{metric{what, perSecond, goal{}}, rate(files, took)})
	return err
}

// zip measures the node's memory before and during a download, and returns its seconds.
func (b *bench) zip(
	ctx context.Context, n *node, c *console, folder, what string, minSize int64,
) (took float64, err error) {
	status := fmt.Sprintf("/proc/%d/status", n.pid())
	before, err := procField(status, "VmRSS:")
	if err != nil {
		return 0, err
	}
	watching, stop := context.WithCancel(ctx)
	peak, watched := before, make(chan error)
	go func() {
		var err error
		var now int64
		for err == nil && fs.Sleep(watching, 20*time.Millisecond) == nil {
			now, err = procField(status, "VmRSS:")
			peak = max(peak, now)
		}
		watched <- err
	}()
	took, err = timed(func() error {
		size, err := c.get(ctx, "/zip/"+folder, "")
		if err == nil && size < minSize {
			err = fmt.Errorf("%s has only %d bytes", what, size)
		}
		return err
	})
	stop()
	err = errors.Join(err, <-watched)
	b.put(sample{metric{"memory before " + what, megabytes, goal{}}, float64(before) / 1e6},
		sample{metric{"memory, peak during " + what, megabytes, goal{atMost, 400}}, float64(peak) / 1e6})
	return took, err
}

// searchAll measures the search that a user asks for after the quick one has stopped.
func (b *bench) searchAll(ctx context.Context, _ *node, c *console) error {
	took, err := timed(func() error {
		_, err := c.get(ctx, "/files/many?q=nothing&thorough=yes", "")
		return err
	})
	b.put(sample{metric{"a search through all of these files", milliseconds, goal{}}, took * 1000})
	return err
}

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// tiersName is the step that compares three fast and three bulk nodes with three fast nodes alone.
const tiersName = "tiers"

// seekTime is what strace adds to each sync and read of a bulk node.
const seekTime = 10 * time.Millisecond

var (
	tieredWrite = metric{"with three bulk nodes, beside fast nodes alone: write a new file", percent, goal{atMost, 120}}
	tieredRead  = metric{"with three bulk nodes, beside fast nodes alone: read a new file", percent, goal{atMost, 120}}
)

// tiers runs both clusters at once and uses them in turns, file by file, so that other load on the
// machine slows both alike.
func (b *bench) tiers(ctx context.Context) (err error) {
	if _, err := exec.LookPath("strace"); err != nil {
		b.report.notes = append(b.report.notes, tiersName+": the step needs strace")
		return nil
	}
	hardDisk, err := b.delayedBinary("bulk-wakefs", "fdatasync,fsync,pread64,preadv,preadv2", seekTime)
	if err != nil {
		return err
	}

	var alone, tiered []*node
	defer func() { err = errors.Join(err, releaseAll(alone), releaseAll(tiered)) }()
	if alone, err = b.growFast(ctx, "alone"); err != nil {
		return err
	}
	if tiered, err = b.growFast(ctx, "tiered"); err != nil {
		return err
	}
	if tiered, err = b.grow(ctx, tiered, 6, "tiered", hardDisk, "--disk-class", "bulk"); err != nil {
		return err
	}
	if err := b.rest(ctx); err != nil {
		return err
	}
	var st admin.Status
	if err := tiered[0].askJSON(ctx, &st, "status"); err != nil {
		return err
	}
	if st.Tiers == nil || !st.Tiers.InUse {
		return fmt.Errorf("tiers are not in use: %v", st.Tiers)
	}

	for range b.config.rounds {
		var writes, reads [2][]float64
		for range probeFiles {
			for side, n := range []*node{alone[0], tiered[0]} {
				write, read, err := writeAndRead(n.mount)
				if err != nil {
					return err
				}
				writes[side], reads[side] = append(writes[side], write), append(reads[side], read)
			}
		}
		b.put(sample{tieredWrite, 100 * median(writes[1]) / median(writes[0])},
			sample{tieredRead, 100 * median(reads[1]) / median(reads[0])})
	}
	return nil
}

// growFast starts three nodes with a fast disk each, and waits until all vote. It returns the
// running nodes even on error.
func (b *bench) growFast(ctx context.Context, name string) ([]*node, error) {
	nodes, err := b.grow(ctx, nil, 3, name, "", "--disk-class", "fast")
	for err == nil && joined(ctx, nodes[0]) != nil {
		err = fs.Sleep(ctx, time.Second)
	}
	return nodes, err
}

// writeAndRead returns the seconds to write a new file, and to read it past the page cache.
func writeAndRead(dir string) (write, read float64, err error) {
	content, got := make([]byte, stripedSize), make([]byte, stripedSize)
	_, _ = rand.Read(content) // never fails
	path := dir + "/" + rand.Text()
	write, err = timed(func() error { return os.WriteFile(path, content, 0o644) })
	if err != nil {
		return 0, 0, err
	}

	f, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return 0, 0, err
	}
	read, err = timed(func() error {
		_, err := io.ReadFull(f, got)
		return err
	})
	if err == nil && !bytes.Equal(got, content) {
		err = fmt.Errorf("%s has the wrong content", path)
	}
	return write, read, err
}

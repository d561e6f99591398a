package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// spaceName is the step that overwrites a file system which is 80 % full, so that the cleaner works
// all the time.
const spaceName = "space"

// spaceImage is the size of the files that are overwritten.
const spaceImage = 16 << 20

// space measures overwrites beside few other files, and beside many. The disks are in memory, which
// is the only way to make small ones.
func (b *bench) space(ctx context.Context) error {
	if os.Geteuid() != 0 {
		b.report.notes = append(b.report.notes, "not root, so the step "+spaceName+" could not make small disks")
		return nil
	}
	tree, err := b.growthTree()
	if err != nil {
		return err
	}
	defer os.RemoveAll(tree)
	for _, copies := range []int{1, b.growthCopies()} {
		if err := b.overwriteBeside(ctx, tree, copies); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) overwriteBeside(ctx context.Context, tree string, copies int) (err error) {
	dir, err := os.MkdirTemp(b.dir, spaceName)
	if err != nil {
		return err
	}
	n, err := newNode(b.config, dir)
	if err != nil {
		return err
	}
	n.disks = 0
	for i := range 3 {
		disk := filepath.Join(dir, fmt.Sprint("disk", i))
		if err := os.Mkdir(disk, 0o755); err != nil {
			return err
		}
		if err := unix.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprint("size=", b.sizes.smallDisk)); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, unix.Unmount(disk, unix.MNT_DETACH)) }()
		n.more = append(n.more, "--disk", disk)
	}
	defer func() { err = errors.Join(err, n.discard()) }()
	if _, err := n.start(ctx); err != nil {
		return err
	}
	for i := range copies {
		if err := program(ctx, n.binary, "--data", n.data, "cp", "-r", tree, fmt.Sprint("wakefs:/", i)); err != nil {
			return err
		}
	}
	if _, err := n.restart(ctx); err != nil { // so that the memory is not that of the copy
		return err
	}
	w := &overwriter{node: n, noise: make([]byte, spaceImage)}
	rand.Read(w.noise)
	if err := w.fill(); err != nil {
		return err
	}
	if err := w.run(ctx, 1); err != nil { // until the garbage is as it will stay
		return err
	}
	samples, err := w.measure(ctx, b.sizes.capacities, "beside "+thousands(int64(copies)*growthTree)+" files")
	b.put(samples...)
	return err
}

// overwriter overwrites files at random places, in blocks of 4 KiB to 4 MiB.
type overwriter struct {
	node     *node
	noise    []byte
	capacity int64
	files    int

	written int64
	longest time.Duration // that a system call took
	memory  int64         // the most that the node had
}

// fill makes files until 80 % of the capacity is used.
func (w *overwriter) fill() error {
	var st unix.Statfs_t
	if err := unix.Statfs(w.node.mount, &st); err != nil {
		return err
	}
	w.capacity = int64(st.Blocks) * int64(st.Frsize)
	w.files = int((int64(st.Bavail)*int64(st.Frsize) - w.capacity/5) / spaceImage)
	for i := range w.files {
		if err := os.WriteFile(w.name(i), w.noise, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (w *overwriter) name(i int) string { return filepath.Join(w.node.mount, fmt.Sprint("image", i)) }

// run overwrites the capacity a number of times.
func (w *overwriter) run(ctx context.Context, capacities int) error {
	w.written, w.longest, w.memory = 0, 0, 0
	call := func(f func() error) error {
		began := time.Now()
		err := f()
		w.longest = max(w.longest, time.Since(began))
		return err
	}
	for w.written < int64(capacities)*w.capacity {
		f, err := os.OpenFile(w.name(mathrand.IntN(w.files)), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		size := 4 << 10 << mathrand.IntN(11)
		for left := 4 << 20; left > 0 && err == nil; left -= size {
			err = call(func() error {
				_, err := f.WriteAt(w.noise[:size], int64(mathrand.IntN(spaceImage/size)*size))
				return err
			})
			w.written += int64(size)
		}
		bytes, gone := memory(w.node.pid())
		w.memory = max(w.memory, bytes)
		if err := errors.Join(err, call(f.Close), gone, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// measure calls run, and asks the kernel how much the node has written meanwhile. That includes
// the metadata, and the parity of 2+1, which is taken off.
func (w *overwriter) measure(ctx context.Context, capacities int, where string) ([]sample, error) {
	before, err := bytesWritten(w.node.pid())
	if err != nil {
		return nil, err
	}
	took, err := timed(func() error { return w.run(ctx, capacities) })
	if err != nil {
		return nil, err
	}
	after, err := bytesWritten(w.node.pid())
	name := func(what string) string { return "overwrites at 80 % full, " + where + ": " + what }
	return []sample{
		{metric{name("throughput"), mibPerSecond, goal{}}, float64(w.written>>20) / took},
		{metric{name("bytes stored for each"), count, goal{atMost, 3.5}}, float64(after-before) / 1.5 / float64(w.written)},
		{metric{name("longest wait"), seconds, goal{atMost, 5}}, w.longest.Seconds()},
		{metric{name("most memory"), megabytes, goal{}}, float64(w.memory) / 1e6},
	}, err
}

// bytesWritten returns how many bytes a process has passed to write(2) and its relatives.
func bytesWritten(pid int) (n int64, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	var read int64
	_, err = fmt.Sscanf(string(b), "rchar: %d\nwchar: %d", &read, &n)
	return n, err
}

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/bench/internal/link"
	"github.com/wakefs/wakefs/bench/sqliteload"
	"github.com/wakefs/wakefs/fs"
)

// These rows of the step network use files as databases, disk images and logs are used. The mount
// has read their files once before, as in a working day.

// warmInput is like input, and then reads the file.
func (t *testbed) warmInput(name string, make func(path string) error) (string, error) {
	path, err := t.input(name, make)
	if err == nil {
		_, err = os.ReadFile(path)
	}
	return path, err
}

// table returns a database of 10 MB. It is made on the local disk, and copied.
func (t *testbed) table(ctx context.Context) (table sqliteload.Table, err error) {
	table.Rows = t.sizes.network.rows
	table.Path, err = t.warmInput("table.db", func(path string) error {
		local := sqliteload.Table{Path: filepath.Join(t.dir, "table.db"), Rows: table.Rows}
		if err := local.Create(ctx); err != nil {
			return err
		}
		content, err := os.ReadFile(local.Path)
		if err != nil {
			return err
		}
		return errors.Join(create(path, content, true), os.Remove(local.Path))
	})
	return table, err
}

func (t *testbed) scanTable(ctx context.Context) error {
	table, err := t.table(ctx)
	if err != nil {
		return err
	}
	n := t.scaled(t.sizes.network.scans)
	_, err = t.measure(ctx, n, func() error {
		return parallel(ctx, 1, n, func(int) error { return table.Scan(ctx) })
	})
	return err
}

func (t *testbed) lookUp(ctx context.Context) error {
	table, err := t.table(ctx)
	if err != nil {
		return err
	}
	n := t.scaled(t.sizes.network.transactions)
	_, err = t.measure(ctx, n, func() error { return table.LookUp(ctx, n) })
	return err
}

// image returns a file that is read in pages, and its size. It is an eighth of a large one.
func (t *testbed) image(ctx context.Context) (path string, size int64, err error) {
	size = t.sizes.network.large / 8
	path, err = t.warmInput("image", func(path string) error { return writeStream(ctx, path, size) })
	return path, size, err
}

// passes is how often those rows read their file.
const passes = 8

func (t *testbed) readWhileWritable(ctx context.Context) error {
	path, size, err := t.image(ctx)
	if err != nil {
		return err
	}
	pages := make([]int, passes*size/page)
	for i := range pages {
		pages[i] = i % int(size/page)
	}
	_, err = t.measure(ctx, int(passes*size>>20), func() error { return readPages(path, os.O_RDWR, pages) })
	return err
}

func (t *testbed) readMapped(ctx context.Context) error {
	path, size, err := t.image(ctx)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	_, err = t.measure(ctx, int(passes*size>>20), func() error {
		_, err := runIn(ctx, ".", self, "mapped", path, strconv.FormatInt(size, 10))
		return err
	})
	return err
}

// mappedCommand reads a file of writeStream through a writable mapping. It needs a process of its
// own: a page fault would hold up the garbage collector, and so the network that it waits for.
func mappedCommand() *cobra.Command {
	return &cobra.Command{
		Use: "mapped FILE SIZE", Hidden: true, Args: cobra.ExactArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			size, err := strconv.Atoi(args[1])
			if err != nil {
				return err
			}
			f, err := os.OpenFile(args[0], os.O_RDWR, 0)
			if err != nil {
				return err
			}
			data, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			if err != nil {
				return err
			}

			chunk := noise(1, streamChunk)
			for i := range passes * size / streamChunk {
				at := i % (size / streamChunk)
				stamp(chunk, int64(at))
				if !bytes.Equal(data[at*streamChunk:][:streamChunk], chunk) {
					return fmt.Errorf("%s: chunk %d is not what was written", args[0], at)
				}
			}
			return errors.Join(unix.Munmap(data), f.Close())
		},
	}
}

// rereadLog reads a log that was appended to line by line.
func (t *testbed) rereadLog(ctx context.Context) error {
	const line = "a line of the log\n"
	lines := t.sizes.network.transactions
	path, err := t.warmInput("log", func(path string) error {
		return parallel(ctx, 1, lines, func(int) error {
			f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
			if err != nil {
				return err
			}
			_, err = f.WriteString(line)
			return errors.Join(err, f.Close())
		})
	})
	if err != nil {
		return err
	}

	n, want := t.scaled(t.sizes.network.files), strings.Repeat(line, lines)
	_, err = t.measure(ctx, n, func() error {
		return parallel(ctx, 1, n, func(int) error {
			got, err := os.ReadFile(path)
			if err == nil && string(got) != want {
				return fmt.Errorf("%s is not what was written", path)
			}
			return err
		})
	})
	return err
}

// The slow link of the rows beside a transfer, and the sizes of their files.
const (
	slowMbit     = 20
	transferSize = 16 << 20
	documentSize = 100 << 10
	documents    = 5
)

func (t *testbed) readBesideDownload(ctx context.Context) error {
	path, err := t.input("download", func(path string) error { return writeStream(ctx, path, transferSize) })
	if err != nil {
		return err
	}
	return t.readBeside(ctx, func() error { return readStream(ctx, path, transferSize) })
}

func (t *testbed) readBesideUpload(ctx context.Context) error {
	dir, err := t.scratch()
	if err != nil {
		return err
	}
	return t.readBeside(ctx, func() error { return writeStream(ctx, filepath.Join(dir, "upload"), transferSize) })
}

// readBeside reads documents on a new mount, while a transfer fills a slow link.
func (t *testbed) readBeside(ctx context.Context, transfer func() error) (err error) {
	document := func(i int) []byte { return noise(uint64(i), documentSize) }
	dir, err := t.input("documents", func(dir string) error {
		return parallel(ctx, 1, documents, func(i int) error { // apart, so that none is read ahead
			return errors.Join(os.MkdirAll(fileName(dir, i), 0o755), create(fileName(dir, i)+"/a", document(i), true))
		})
	})
	if err != nil {
		return err
	}

	client := t.net.Clients[0]
	if err := client.SetMTU(link.EthernetMTU); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.SetMTU(link.LargeMTU), t.remount(ctx)) }()
	if err := t.remount(ctx); err != nil {
		return err
	}

	shape := t.shape(t.rtt)
	shape.Mbit = slowMbit
	shape.ClientsOnly = true
	t.net.Set(shape)
	defer t.net.Reset()
	var took float64
	ended := make(chan error)
	go func() {
		var err error
		took, err = timed(transfer)
		ended <- err
	}()

	var longest float64
	err = parallel(ctx, 1, documents, func(i int) error {
		if err := fs.Sleep(ctx, 700*time.Millisecond); err != nil {
			return err
		}
		wait, err := timed(func() error {
			got, err := os.ReadFile(fileName(dir, i) + "/a")
			if err == nil && !bytes.Equal(got, document(i)) {
				return fmt.Errorf("document %d is not what was written", i)
			}
			return err
		})
		longest = max(longest, wait)
		return err
	})
	if err := errors.Join(err, <-ended); err != nil {
		return err
	}

	t.record(", at most", seconds, goal{atMost, 1}, longest)
	t.record(", the transfer", mibPerSecond, goal{atLeast, 0.9 * slowMbit * 1e6 / 8 / (1 << 20)}, transferSize/took/(1<<20))
	return nil
}

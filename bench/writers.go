package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// writersName is the step in which one program writes many open files in turns, as a partitioner or
// a downloader does.
const writersName = "many-writers"

// fewWriters is a number of files whose buffers fit into the default --write-buffers.
const fewWriters = 16

// manyWriters compares the rate with 64 and 1,000 open files to that with few, all on the mount.
func (b *bench) manyWriters(ctx context.Context) error {
	for round := range b.config.rounds {
		var few float64
		for _, files := range []int{fewWriters, 64, 1000} {
			speed, err := writeInTurns(ctx, b.node.mount, files, b.sizes.stream)
			if err != nil {
				return err
			}
			if files == fewWriters {
				few = speed
				continue
			}
			m := metric{fmt.Sprintf("%s files written in turns, beside %d on wakefs", thousands(int64(files)), fewWriters),
				mibPerSecond, goal{ratioAtLeast, 0.7}}
			b.report.add(true, []sample{{m, speed}})
			b.report.add(false, []sample{{m, few}})
			b.say.say("%s %d/%d: %s, with %d files %s", writersName, round+1, b.config.rounds,
				describe([]sample{{m, speed}}), fewWriters, number(few))
		}
	}
	return nil
}

// writeInTurns opens files below parent, and writes one chunk to each in turn until they have total
// bytes together. It returns the rate in MiB/s, including the time to close them.
func writeInTurns(ctx context.Context, parent string, count int, total int64) (speed float64, err error) {
	dir, err := os.MkdirTemp(parent, writersName+"-")
	if err != nil {
		return 0, err
	}
	var files []*os.File
	closeAll := func() (err error) {
		for _, f := range files {
			err = errors.Join(err, f.Close())
		}
		files = nil
		return err
	}
	defer func() { err = errors.Join(err, closeAll(), os.RemoveAll(dir)) }()
	for i := range count {
		f, err := os.Create(fileName(dir, i))
		if err != nil {
			return 0, err
		}
		files = append(files, f)
	}
	unix.Sync()
	chunk, chunks := noise(1, streamChunk), int(total/streamChunk)
	took, err := timed(func() error {
		err := parallel(ctx, 1, chunks, func(i int) error {
			_, err := files[i%count].Write(chunk)
			return err
		})
		return errors.Join(err, closeAll())
	})
	return rate(chunks, took), err
}

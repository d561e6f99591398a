package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

const outcomesName = "outcomes"

var (
	outcomesListed = metric{"the states of a million files listed", milliseconds, goal{atMost, 30_000}}
	outcomesMemory = metric{"memory, peak until they are listed", megabytes, goal{atMost, 400}}
)

// outcomesScript takes large batches, so that the files get their records quickly.
const outcomesScript = `//wake:on ready /outcomes/*
//wake:batch 1000 100ms
package main

import "github.com/wakefs/wakefs/triggers/wake"

func HandleBatch(*wake.Context, []wake.Event) error { return nil }
`

// outcomes lists what has become of many files, as `function files --json` does.
func (b *bench) outcomes(ctx context.Context) (err error) {
	n, err := newNode(b.config, filepath.Join(b.dir, outcomesName))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.discard()) }()
	if _, err := n.start(ctx); err != nil {
		return err
	}

	files := b.sizes.million
	if _, err := n.folders(outcomesName); err != nil {
		return err
	}
	if _, err := n.deploy(ctx, outcomesName, outcomesScript); err != nil {
		return err
	}
	if err := n.createEmpty(ctx, outcomesName, files, files); err != nil {
		return err
	}
	if _, err := ask(ctx, n, admin.AwaitIdle, admin.WaitRequest{Timeout: time.Hour}); err != nil {
		return err
	}
	if _, err := n.restart(ctx); err != nil { // the caches are cold, and the peak is the listing's
		return err
	}

	for range b.config.rounds {
		took, err := timed(func() error { return n.listDone(ctx, outcomesName, files) })
		if err != nil {
			return err
		}
		b.put(sample{outcomesListed, took * 1000 * 1e6 / float64(files)})
	}

	peak, err := procField(fmt.Sprintf("/proc/%d/status", n.pid()), "VmHWM:")
	b.put(sample{outcomesMemory, float64(peak) / 1e6})
	return err
}

// listDone lists all files of a function, of which want must be done.
func (n *node) listDone(ctx context.Context, function string, want int) error {
	socket := admin.Dial(admin.Socket(n.data))
	defer socket.Close()

	done := 0
	err := admin.ListFiles.Each(ctx, socket, admin.FilesRequest{Trigger: function, All: true}, func(r admin.FilesReport) error {
		for i := range r.Files {
			if r.Files[i].State == fs.FileDone {
				done++
			}
		}
		return nil
	})
	if err == nil && done != want {
		err = fmt.Errorf("%d of %d files are listed as done", done, want)
	}
	return err
}

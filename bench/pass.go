package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
)

const passName = "pass"

var (
	passRate    = metric{"a nightly job that marks each file, beside a writer", perSecond, goal{}}
	passWrite   = metric{"the writer's p99 beside it, times that on an idle node", count, goal{atMost, 4}}
	passAlone   = metric{"the same job on an idle node", perSecond, goal{}}
	passLatency = metric{"close → a new file's result beside it, p50", milliseconds, goal{}}
	passCalls   = metric{"that time, as a multiple of one call", count, goal{}}
)

// passScript marks the files of a tree each night, and new files at once.
const passScript = `//wake:every @yearly /pass-tree/**
//wake:on ready /pass-in/*
//wake:ignore own
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	sum, err := c.SHA256(e.Path)
	if err != nil {
		return err
	}
	return c.SetXattr(e.Path, "user.sum", []byte(sum))
}
`

// passFolders is how many folders the tree has.
const passFolders = 100

// pass runs a nightly job over a tree, into which a user writes meanwhile.
func (b *bench) pass(ctx context.Context) (err error) {
	n := b.node
	remove, err := n.folders("pass-tree", "pass-in")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()

	u := passUser{tree: filepath.Join(n.mount, "pass-tree"), in: filepath.Join(n.mount, "pass-in")}
	u.files = cmp.Or(b.config.files, b.sizes.passed)
	if err := u.fill(ctx); err != nil {
		return err
	}
	if _, err := n.deploy(ctx, passName, passScript); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.remove(ctx, passName)) }()
	if err := b.rest(ctx); err != nil {
		return err
	}

	resting, cancel := context.WithTimeout(ctx, b.sizes.foreground)
	restWrites, _, err := u.work(resting)
	cancel()
	if err != nil {
		return err
	}

	running, cancel := context.WithCancel(ctx)
	var took float64
	ended := make(chan error, 1)
	go func() {
		defer cancel()
		var err error
		took, err = timed(func() error { return n.runToEnd(ctx, passName) })
		ended <- err
	}()
	writes, latencies, err := u.work(running)
	if err = errors.Join(err, <-ended); err != nil {
		return err
	}
	if err := u.checkMarks(); err != nil {
		return err
	}

	all, err := n.list(ctx)
	if err != nil {
		return err
	}
	latency := percentile(latencies, 0.5)
	b.put(sample{passRate, float64(u.files) / took}, sample{passWrite, percentile(writes, 0.99) / percentile(restWrites, 0.99)},
		sample{passLatency, latency}, sample{passCalls, latency / 1000 / all[passName].Pace.P50.Seconds()})
	b.say.say("%s: the writer's p50 and p99 are %.2f and %.2f ms, and %.2f and %.2f ms on an idle node", passName,
		percentile(writes, 0.5), percentile(writes, 0.99), percentile(restWrites, 0.5), percentile(restWrites, 0.99))

	if err := b.rest(ctx); err != nil {
		return err
	}
	took, err = timed(func() error { return n.runToEnd(ctx, passName) })
	if err != nil {
		return err
	}
	b.put(sample{passAlone, float64(u.files) / took})
	return nil
}

// runToEnd runs a scheduled function now, and waits for all its calls.
func (n *node) runToEnd(ctx context.Context, name string) error {
	socket := admin.Dial(admin.Socket(n.data))
	defer socket.Close()

	err := admin.RunFunction.Each(ctx, socket, admin.RunRequest{Trigger: name}, func(admin.RunReport) error { return nil })
	if err != nil {
		return err
	}
	_, err = n.until(ctx, name, 100*time.Millisecond, time.Hour, func(f admin.Function) bool {
		return f.Backlog == 0 && len(f.Passes) == 0
	})
	return err
}

// A passUser writes into the tree of a nightly job, and drops new files.
type passUser struct {
	tree, in string
	files    int
	written  int
}

func (u *passUser) folder(i int) string { return filepath.Join(u.tree, fmt.Sprint(i%passFolders)) }

func (u *passUser) fill(ctx context.Context) error {
	for i := range passFolders {
		if err := os.Mkdir(u.folder(i), 0o755); err != nil {
			return err
		}
	}
	return parallel(ctx, 8, u.files, func(i int) error { return os.WriteFile(fileName(u.folder(i), i), []byte("old"), 0o644) })
}

// work appends to the job's files until ctx ends, and drops a new file after every hundred. It
// returns the times of the writes, and from each drop to its result, in milliseconds.
func (u *passUser) work(ctx context.Context) (writes, latencies []float64, err error) {
	for ; ctx.Err() == nil || len(latencies) == 0; u.written++ {
		i := u.written * 7919 % u.files
		took, err := timed(func() error { return appendLine(fileName(u.folder(i), i)) })
		if err != nil {
			return nil, nil, err
		}
		writes = append(writes, took*1000)
		time.Sleep(thinking)

		if len(writes)%100 == 0 {
			if took, err = u.drop(); err != nil {
				return nil, nil, err
			}
			latencies = append(latencies, took*1000)
		}
	}
	return writes, latencies, nil
}

func appendLine(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString("line\n")
	return errors.Join(err, f.Close())
}

// drop writes a new file, and returns the seconds until it has its mark.
func (u *passUser) drop() (float64, error) {
	path := fileName(u.in, u.written)
	if err := os.WriteFile(path, []byte("new"), 0o644); err != nil {
		return 0, err
	}

	return timed(func() error {
		for deadline := time.Now().Add(eventTimeout); !isMarked(path); time.Sleep(200 * time.Microsecond) {
			if time.Now().After(deadline) {
				return fmt.Errorf("%s got no call within %v", path, eventTimeout)
			}
		}
		return nil
	})
}

func isMarked(path string) bool {
	_, err := unix.Getxattr(path, "user.sum", nil)
	return err == nil
}

func (u *passUser) checkMarks() error {
	for i := range u.files {
		if path := fileName(u.folder(i), i); !isMarked(path) {
			return fmt.Errorf("the job has ended, and has not marked %s", path)
		}
	}
	return nil
}

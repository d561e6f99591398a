package imagekeeper

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs/testkit/imagetest"
	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A world is a cluster with at most one function and one archive, and a node's Keeper.
type world struct {
	t      *testing.T
	dir    string
	keeper *Keeper
	stop   func()

	mu       sync.Mutex
	wants    []Want
	archive  []byte // nil if it is missing
	writes   int
	reads    int
	outage   error         // of the metadata
	readErr  error         // of the disks
	probeErr error         // of the sandbox
	gate     chan struct{} // if not nil, a read stops halfway until this is closed
}

var grant = worker.Grant{Kind: worker.GrantImage, Name: "x"}

func inWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, dir: t.TempDir()}
		w.start()
		defer func() { w.stop() }()
		test(w)
	})
}

func (w *world) start() {
	w.keeper = New(Options{
		Source: w, Cache: image.NewCache(w.dir, -1), Allowed: func() bool { return true }, Changed: func(context.Context) {},
		Log: slog.New(slog.DiscardHandler), Probe: func(bool) (err error) {
			w.change(func() { err = w.probeErr })
			return err
		},
	})

	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(w.t.Context())
	running.Go(func() { w.keeper.Run(ctx) })
	w.stop = func() { cancel(); running.Wait() }
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) write(archive []byte) { w.change(func() { w.archive, w.writes = archive, w.writes+1 }) }

// deploy writes an archive, and makes it the function's.
func (w *world) deploy(c imagetest.Config) []byte {
	archive := imagetest.Docker(w.t, c, imagetest.Files{"/tool": {Text: strings.Repeat("x", 1<<20)}})
	w.write(archive)
	pinned := script.Image{Path: "/a.tar", Digest: fmt.Sprintf("%x", sha256.Sum256(archive))}
	w.change(func() { w.wants = []Want{{Image: pinned, Grant: grant}} })
	return archive
}

func (w *world) Wants(context.Context) (wants []Want, err error) {
	w.change(func() { wants, err = w.wants, w.outage })
	return wants, err
}

func (w *world) Stat(context.Context, *Want) (Archive, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.archive == nil {
		return Archive{}, &UnusableError{"missing"}
	}
	return Archive{Size: int64(len(w.archive)), Stamp: fmt.Sprint(w.writes)}, nil
}

func (w *world) Read(ctx context.Context, _ Archive, use func(io.Reader) error) error {
	w.mu.Lock()
	archive, gate, err := w.archive, w.gate, w.readErr
	w.reads++
	w.mu.Unlock()

	half := len(archive) / 2
	return use(io.MultiReader(bytes.NewReader(archive[:half]), pause{ctx, gate, err}, bytes.NewReader(archive[half:])))
}

type pause struct {
	ctx  context.Context
	gate chan struct{}
	err  error
}

func (p pause) Read([]byte) (int, error) {
	if p.gate != nil {
		select {
		case <-p.gate:
		case <-p.ctx.Done():
		}
	}
	if err := errors.Join(p.err, p.ctx.Err()); err != nil {
		return 0, err
	}
	return 0, io.EOF
}

// expect lets some time pass, and compares the state, the trees on the disk and the reads so far.
func (w *world) expect(after time.Duration, state string, trees, reads int) {
	w.t.Helper()
	time.Sleep(after)
	synctest.Wait()

	s := w.keeper.Runnable().StateOfImage(grant, 0)
	got := fmt.Sprintf("ready=%t %d%% %s", s.IsReady, s.Percent, s.Failure)
	onDisk, _ := filepath.Glob(w.dir + "/*")
	w.mu.Lock()
	defer w.mu.Unlock()
	if !strings.Contains(got, state) || len(onDisk) != trees || w.reads != reads {
		w.t.Fatalf("%s, with %q after %d reads; want %s, %d trees and %d reads", got, onDisk, w.reads, state, trees, reads)
	}
}

const (
	soon  = 3 * lookEvery
	ready = "ready=true"
)

func TestArchiveDecidesAlthoughTheTreeIsThere(t *testing.T) {
	inWorld(t, func(w *world) {
		archive := w.deploy(imagetest.Config{})
		w.expect(soon, ready, 1, 1)
		w.write(nil)
		w.expect(soon, "missing", 1, 1)
		w.write(archive[1:])
		w.expect(time.Hour, "has changed", 1, 2)
		w.write(archive)
		w.expect(soon, ready, 1, 3)

		w.stop()
		w.start()
		w.expect(0, ready, 1, 3)
	})
}

func TestOutageDeletesNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.deploy(imagetest.Config{})
		w.expect(soon, ready, 1, 1)
		w.change(func() { w.wants, w.outage = nil, errors.New("no leader") })
		w.expect(time.Hour, ready, 1, 1)
		w.change(func() { w.outage = nil })
		w.expect(soon, "ready=false", 0, 1)
	})
}

func TestUnpackingShowsItsProgressAndEndsWithTheFunction(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() { w.gate = make(chan struct{}) })
		w.deploy(imagetest.Config{})
		w.expect(time.Hour, "ready=false 50%", 1, 1)
		w.change(func() { w.wants = nil })
		w.expect(soon, "ready=false 0%", 0, 1)
	})
}

func TestOnlyPassingFailuresAreRetried(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() { w.probeErr, w.readErr = errors.New("no overlay"), errors.New("a disk is away") })
		w.deploy(imagetest.Config{})
		w.expect(time.Hour, "no overlay", 0, 0)
		w.change(func() { w.probeErr = nil })
		w.expect(retryAfter, "a disk is away", 0, 1)
		w.change(func() { w.readErr = nil })
		w.expect(retryAfter+soon, ready, 1, 2)

		w.deploy(imagetest.Config{Architecture: "s390x"})
		w.expect(time.Hour, `the image is for "s390x"`, 0, 3)
		w.deploy(imagetest.Config{User: "nobody"})
		w.expect(time.Hour, `USER names "nobody"`, 0, 4)
	})
}

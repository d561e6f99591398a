// Package imagekeeper unpacks the images of the live functions on a node, ahead of their calls, and
// deletes those that no function has any more.
//
// The node lists each image among its grants, with the reason if it cannot use that. So the leader
// places calls by the rules for programs, and events wait while no node has the image. An archive
// that is missing or changed counts on every node alike, also on one that has its tree.
//
//   - keeper.go: what becomes of each image; archives.go: the functions and archives in wakefs
package imagekeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

const (
	// lookEvery is how often the functions and their archives are looked at.
	lookEvery = 2 * time.Second
	// retryAfter is the pause after a failure that may pass by itself.
	retryAfter = 30 * time.Second
)

// Options configure a Keeper. All are required.
type Options struct {
	Source  Source
	Cache   *image.Cache
	Allowed func() bool                  // reports whether the node may run images at present
	Probe   func(withScratch bool) error // see worker.Pool.ProbeImages
	Changed func(context.Context)        // is told when an image has become usable or unusable
	Log     *slog.Logger
}

// A Keeper keeps the images of one node. It is safe for concurrent use.
type Keeper struct {
	o     Options
	looks chan chan struct{} // asks for a look, after which the channel is closed

	// Only Run uses these.
	probed map[bool]bool // by Want.Scratch: the sandbox has worked
	job    *job

	mu     sync.Mutex // a leaf lock
	images map[id]*entry
}

// An id tells the wants apart that have one state.
type id struct {
	owner uint32
	grant worker.Grant
}

// An entry is the state of one want. Run changes it under the lock.
type entry struct {
	Want
	state   worker.ImageState
	read    atomic.Int64 // bytes of the archive, by the running job
	archive Archive      // as last seen

	// These say when to try that archive again after a failure. It is never, if both are zero.
	retryAt time.Time
	needs   int64 // bytes of room
}

// A job checks or unpacks one archive. There is one at a time, which bounds the memory.
type job struct {
	entry  *entry
	stamp  string
	cancel context.CancelFunc
	done   chan error
}

// New returns a Keeper; call Run to start it.
func New(o Options) *Keeper {
	return &Keeper{o: o, looks: make(chan chan struct{}), probed: map[bool]bool{}, images: map[id]*entry{}}
}

// Runnable returns what the node adds to its grants.
func (k *Keeper) Runnable() (gs worker.Grants) {
	if !k.o.Allowed() {
		return gs
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	for i, e := range k.images {
		s := e.state
		s.Percent = int(min(99, 100*e.read.Load()/max(1, e.archive.Size)))
		gs.List = append(gs.List, s.Granted(i.grant, i.owner))
	}

	slices.SortFunc(gs.List, func(a, b worker.Granted) int { // so that equal offers compare equal
		return cmp.Or(cmp.Compare(a.String(), b.String()), slices.Compare(a.Users, b.Users))
	})
	return gs
}

// Look returns when Runnable reflects the present functions and archives, or ctx has ended.
func (k *Keeper) Look(ctx context.Context) {
	looked := make(chan struct{})
	select {
	case k.looks <- looked:
	case <-ctx.Done():
	}
	select {
	case <-looked:
	case <-ctx.Done():
	}
}

// Run keeps the images until ctx is canceled.
func (k *Keeper) Run(ctx context.Context) {
	defer k.stopJob()

	for looked := make(chan struct{}); ctx.Err() == nil; {
		if err := k.look(ctx); err != nil && ctx.Err() == nil {
			k.o.Log.Debug("cannot look at the images of the functions; retrying", "err", err)
		}
		close(looked)
		looked = make(chan struct{})

		var jobEnds chan error
		if k.job != nil {
			jobEnds = k.job.done
		}
		select {
		case err := <-jobEnds:
			k.endJob(ctx, err)
		case looked = <-k.looks:
		case <-time.After(lookEvery):
		case <-ctx.Done():
		}
	}
}

// look changes nothing on what it cannot find out, so an outage deletes no tree.
func (k *Keeper) look(ctx context.Context) (err error) {
	var wants []Want
	if k.o.Allowed() {
		if wants, err = k.o.Source.Wants(ctx); err != nil {
			return err
		}
	}
	entries := k.setWants(wants)
	if k.job != nil && !slices.Contains(entries, k.job.entry) {
		k.stopJob()
	}

	if err := k.o.Cache.Open(); err != nil {
		for _, e := range entries {
			k.set(ctx, e, worker.ImageState{Failure: fmt.Sprintf("cannot use its folder for images: %v; repair that", err)})
		}
		return err
	}
	var keys []image.Key
	for _, e := range entries {
		keys = append(keys, e.key())
	}
	if err := k.o.Cache.Retain(keys); err != nil {
		k.o.Log.Warn("cannot delete an image that no function uses; it is deleted at the next start", "err", err)
	}

	for _, e := range entries {
		err = errors.Join(err, k.advance(ctx, e))
	}
	return err
}

// setWants returns the entries of the wants, in their order, and forgets all others.
func (k *Keeper) setWants(wants []Want) (entries []*entry) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, w := range wants {
		i := id{w.Owner.UID, w.Grant}
		if k.images[i] == nil {
			k.images[i] = new(entry)
		}
		if e := k.images[i]; !slices.Contains(entries, e) {
			e.Want, entries = w, append(entries, e)
		}
	}

	maps.DeleteFunc(k.images, func(_ id, e *entry) bool { return !slices.Contains(entries, e) })
	return entries
}

// advance takes the next step for one image.
func (k *Keeper) advance(ctx context.Context, e *entry) error {
	archive, err := k.o.Source.Stat(ctx, &e.Want)
	if unusable, ok := errors.AsType[*UnusableError](err); ok {
		k.setArchive(e, Archive{})
		k.set(ctx, e, worker.ImageState{Failure: unusable.Error()})
		return nil
	}
	if err != nil {
		return err
	}

	// A file that is being written would be read again and again.
	isChanging := e.archive != archive && e.archive != Archive{}
	if e.archive != archive {
		k.setArchive(e, archive)
		k.set(ctx, e, worker.ImageState{})
	}
	if k.job != nil && k.job.entry == e && k.job.stamp != archive.Stamp {
		k.stopJob()
	}

	isAccepted := k.o.Cache.Has(e.key(), archive.Stamp)
	if (e.state.Failure != "" && !isAccepted && !k.mayRetry(e)) || time.Now().Before(e.retryAt) || !k.probe(ctx, e) {
		return nil
	}
	if isAccepted {
		k.set(ctx, e, worker.ImageState{IsReady: true})
		return nil
	}

	if e.state.IsReady { // its tree has gone
		k.set(ctx, e, worker.ImageState{})
	}
	if k.job == nil && !isChanging {
		k.startJob(ctx, e)
	}
	return nil
}

func (k *Keeper) setArchive(e *entry, a Archive) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e.archive, e.retryAt, e.needs = a, time.Time{}, 0
}

// mayRetry reports whether the cause of a failure may have passed.
func (k *Keeper) mayRetry(e *entry) bool {
	if e.needs == 0 {
		return !e.retryAt.IsZero()
	}
	room, err := k.o.Cache.Room()
	return err == nil && room >= e.needs
}

// probe reports whether the machine can run a container for an image.
func (k *Keeper) probe(ctx context.Context, e *entry) bool {
	if !k.probed[e.Scratch] {
		err := k.o.Probe(e.Scratch)
		k.probed[e.Scratch] = err == nil
		if err != nil {
			e.retryAt = time.Now().Add(retryAfter)
			k.set(ctx, e, worker.ImageState{Failure: err.Error()})
		}
	}
	return k.probed[e.Scratch]
}

func (k *Keeper) set(ctx context.Context, e *entry, s worker.ImageState) {
	k.mu.Lock()
	before := e.state
	e.state = s
	k.mu.Unlock()
	if s == before {
		return
	}

	if s.Failure != "" {
		k.o.Log.Warn("this node takes no calls of the functions with an image", "image", e.Image.Path, "why", s.Failure)
	}
	k.o.Changed(ctx)
}

func (k *Keeper) startJob(ctx context.Context, e *entry) {
	ctx, cancel := context.WithCancel(ctx)
	j := &job{entry: e, stamp: e.archive.Stamp, cancel: cancel, done: make(chan error, 1)}
	k.job = j

	key, archive := e.key(), e.archive
	go func() {
		defer e.read.Store(0)
		j.done <- k.o.Source.Read(ctx, archive, func(r io.Reader) error {
			return k.o.Cache.Add(ctx, key, archive.Stamp, counter{r, &e.read})
		})
	}()
}

func (k *Keeper) stopJob() {
	if k.job != nil {
		k.job.cancel()
		<-k.job.done // nobody wants the result
		k.job = nil
	}
}

func (k *Keeper) endJob(ctx context.Context, err error) {
	e := k.job.entry
	k.job.cancel()
	k.job = nil
	if err == nil || ctx.Err() != nil { // the next look finds its tree
		return
	}

	e.retryAt, e.needs = time.Time{}, 0
	failure := fmt.Sprintf("cannot unpack %q: %v", e.Image.Path, err)
	switch full, isFull := errors.AsType[*image.RoomError](err); {
	case errors.Is(err, image.ErrOtherDigest):
		failure = Changed(e.Image)
	case isFull: // each attempt must get well further than the last
		e.needs = full.Room + max(full.Room/8, 1<<20)
	case !errors.Is(err, image.ErrInvalid):
		e.retryAt = time.Now().Add(retryAfter)
	}
	k.set(ctx, e, worker.ImageState{Failure: failure})
}

// Changed says that the file of an image is not the archive that a function has pinned.
func Changed(i script.Image) string {
	return fmt.Sprintf("%q has changed, and is no longer the archive with sha256 %.12s; "+
		"to use the new image, run `wakefs function install` with the function's folder again, or else put the earlier archive back", i.Path, i.Digest)
}

// A counter counts the bytes that are read through it.
type counter struct {
	io.Reader
	bytes *atomic.Int64
}

func (c counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

package model

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"time"
)

// A world is a bucket, its twin, and what the judges remember of them.
type world struct {
	*Model
	seed    uint64
	name    string // of the bucket
	local   string // a directory that has the twin, and whatever else steps put on the local disk
	twin    string
	timeout time.Duration // for what happens in the background
	taken   []step

	// tree is what both sides had after the last step. Its inode numbers and times are those of
	// wakefs, so that the judges can follow a file through moves, the trash and an undo.
	tree     tree
	inodes   map[uint64]*inode
	losses   []*loss
	mark     mark
	snapshot tree              // nil if there is none
	quotas   map[uint64]limit  // by the folder's inode
	uploads  []*multipart      // that are unfinished
	etags    map[etagAt]string // the content that each has stood for
	events   eventCounts
	unsure   bool // change.unsure was set for one of the steps so far
	calls    int  // of the agents, so far
	cleanups []func() error

	// Of RunTeams.
	office      *office
	intent      intent
	credentials []credential
	links       []*teamLink
	deletion    *deletion // the last one, until it is restored
	inSnapshot  intent    // of the tree for which the snapshot was taken
}

func (m *Model) newWorld(seed uint64, timeout time.Duration) *world {
	name := fmt.Sprintf("w%d-%d", seed, m.worlds.Add(1))
	local := filepath.Join(m.Scratch, name)
	return &world{
		Model: m, seed: seed, name: name, local: local, twin: filepath.Join(local, "twin"), timeout: timeout,
		tree: tree{}, inodes: map[uint64]*inode{}, quotas: map[uint64]limit{},
		etags: map[etagAt]string{}, events: newEventCounts(),
	}
}

// top returns the world's folder in a mount.
func (w *world) top(mount int) string { return filepath.Join(w.Mounts[mount], w.name) }

// abs returns a path from the root of the file system.
func (w *world) abs(p string) string { return path.Join("/", w.name, p) }

// run plays the steps, and closes the world. It returns nil if no step fails.
func (w *world) run(next func(*world) []step) *Failure {
	err := w.play(next)
	err = errors.Join(err, w.close())
	if err == nil {
		return nil
	}
	return &Failure{Seed: w.seed, err: err, steps: w.taken}
}

// play makes the bucket and its twin, and takes steps until next has no more or one fails.
func (w *world) play(next func(*world) []step) error {
	w.setMark()
	err := errors.Join(makeFolder(w.top(0), 0o777), makeFolder(w.local, 0o755), makeFolder(w.twin, 0o777))
	if err != nil {
		return err
	}
	for steps := next(w); len(steps) > 0; steps = next(w) {
		for _, s := range steps {
			w.taken = append(w.taken, s)
			err := s.take(w)
			if errors.Is(err, errUnsuited) {
				w.taken = w.taken[:len(w.taken)-1]
			} else if err != nil {
				return err
			}
		}
	}
	return w.judgeEnd()
}

// judgeEnd checks that no file has changed without a new ctime, and that no event still follows.
func (w *world) judgeEnd() error {
	got, err := scan(w.top(1), nil)
	if err != nil {
		return err
	}
	diff := difference(got, w.tree)
	if diff != "" {
		return faultf("twin: the tree differs at the end", "%s", diff)
	}
	return w.flushEvents()
}

func (w *world) close() error {
	err := w.dropSnapshot()
	for _, cleanup := range w.cleanups {
		err = errors.Join(err, cleanup())
	}
	for _, n := range w.inodes {
		err = errors.Join(err, n.close())
	}
	return errors.Join(err, os.RemoveAll(w.local))
}

// kind returns that of the present step.
func (w *world) kind() string { return w.taken[len(w.taken)-1].kind }

// succeed counts the present step as one that has checked more than a refusal.
func (w *world) succeed() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.kind() != "" {
		w.succeeded[w.kind()]++
	}
}

// A change is what a step has done to the tree.
type change struct {
	before, after tree
	cause         cause
	// unsure is set if a quota has interrupted the step or made it copy. It may then also have made
	// and removed files that neither tree shows.
	unsure bool
	undo   bool // the step was an undo
}

// look scans the world in wakefs: mostly through the first mount, which costs less.
func (w *world) look() (tree, error) {
	if len(w.taken)%4 == 0 {
		return scan(w.top(1), w.tree)
	}
	return scan(w.top(0), w.tree)
}

// settle checks that the tree in wakefs equals the twin, and calls the judges.
func (w *world) settle(got tree, c change) error {
	want, err := scan(w.twin, nil)
	if err != nil {
		return err
	}
	diff := difference(got, want)
	if diff != "" {
		return faultf("twin: the tree differs after "+w.kind(), "%s", diff)
	}
	c.before = w.tree
	c.after = got
	w.tree = got
	w.unsure = w.unsure || c.unsure
	err = w.askKernel(want)
	if err != nil {
		return err
	}
	w.noteLosses(&c)
	for _, judge := range []func(*change) error{w.judgeQuotas, w.judgeObjects, w.judgeEvents} {
		err := judge(&c)
		if err != nil {
			return err
		}
	}
	return nil
}

// adopt is settle for a step that the twin cannot take, and whose result the caller has checked.
func (w *world) adopt(got tree, c change) error {
	twin, err := scan(w.twin, nil)
	if err == nil && difference(twin, got) != "" {
		err = errors.Join(os.RemoveAll(w.twin), got.plant(w.twin))
	}
	if err != nil {
		return err
	}
	return w.settle(got, c)
}

package mounts

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// A worker runs one workload on one mount.
type worker struct {
	*Agent
	load   workload
	random *rand.Rand
	next   step
	steps  int
	finish step // if set, it follows the last step

	wake      chan struct{}
	mustHold  atomic.Bool
	holding   atomic.Bool
	succeeded atomic.Int64 // the Instant of the last acknowledgement
	lastError atomic.Value // a string; empty if the last step succeeded
}

func newWorker(a *Agent, load workload) *worker {
	source := rand.NewPCG(a.config.Seed, uint64(len(a.workers)*Count+a.mount))
	return &worker{Agent: a, load: load, random: rand.New(source), wake: make(chan struct{}, 1)}
}

func (w *worker) run() {
	for !w.stopping.Load() {
		w.pause(w.take(w.next))
	}
	if w.finish != nil {
		w.take(w.finish)
	}
}

func (w *worker) take(do step) record {
	r := w.perform(w.load.name, w.steps, do)
	w.steps++
	w.lastError.Store(r.Error)
	if r.acknowledged() {
		w.succeeded.Store(int64(r.Ended))
	}
	return r
}

// pause waits longer after a slow step, so that the workers do not overwhelm a busy machine.
func (w *worker) pause(last record) {
	select {
	case <-w.wake: // it was meant for the last step
	default:
	}
	if w.stopping.Load() {
		return
	}
	usual := time.Duration((0.5 + w.random.Float64()) * float64(w.load.pace))
	backoff := min(20*last.took(), 3*w.load.pace)
	select {
	case <-w.wake:
	case <-time.After(usual + backoff):
	}
}

// hurry ends the worker's pause.
func (w *worker) hurry() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// hold marks the point of a step where a fault does the most harm. If the agent is aiming one, the
// worker stays there until it is released.
func (w *worker) hold() {
	for w.mustHold.Load() {
		w.holding.Store(true)
		<-w.wake
	}
	w.holding.Store(false)
}

func (w *worker) release() {
	if w.mustHold.Swap(false) {
		w.hurry()
	}
}

package raftlog

import (
	"errors"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// A hung disk blocks raft's main loop but not its heartbeats, so the followers would forever follow
// a leader that commits nothing. A leader whose log has waited for longer than Config.DiskTimeout
// therefore isolates itself, as if it were dead, and refuses requests. If no other node has been
// elected when the disk recovers, it transfers the leadership.

var errDiskHangs = errors.New("this node's metadata disk hangs; another node will take over")

// diskWatchdog measures how long the log has been waiting for its disk without progress.
type diskWatchdog struct {
	mu      sync.Mutex
	waiting int       // calls in progress
	since   time.Time // when the first of them began, or one of them last advanced

	syncTime time.Duration // moving average of an fsync
	meter    conscience.PaceMeter

	isolated bool // the node has isolated itself; owned by watchDisk
}

// timeSync calls flush, and adds its duration to the average.
func (w *diskWatchdog) timeSync(flush func() error) error {
	began := time.Now()
	err := flush()
	took := time.Since(began)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.syncTime == 0 {
		w.syncTime = took
	}
	w.syncTime += (took - w.syncTime) / 16
	w.meter.Note(time.Now(), took)
	return err
}

// pace returns the time of the fastest recent fsync, or 0.
func (w *diskWatchdog) pace() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.meter.Pace(time.Now())
}

// SyncTime returns a moving average of how long an fsync of the log takes.
func (l *Log) SyncTime() time.Duration {
	l.watchdog.mu.Lock()
	defer l.watchdog.mu.Unlock()
	return l.watchdog.syncTime
}

// DiskWait returns for how long the log has waited for its disk without progress.
func (l *Log) DiskWait() time.Duration { return l.watchdog.stalledFor() }

func (w *diskWatchdog) begin() { w.addWaiting(1) }
func (w *diskWatchdog) end()   { w.addWaiting(-1) }

// Advance records that a call is still waiting, but that the disk has done a part of its work.
func (w *diskWatchdog) Advance() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = time.Now()
}

func (w *diskWatchdog) addWaiting(calls int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == 0 || calls < 0 {
		w.since = time.Now()
	}
	w.waiting += calls
}

func (w *diskWatchdog) stalledFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == 0 {
		return 0
	}
	return time.Since(w.since)
}

// watchDisk isolates a leader whose disk hangs, and reconnects it when the disk recovers. It is
// called periodically.
func (l *Log) watchDisk() {
	stalled := l.watchdog.stalledFor()
	hangs := stalled > l.cfg.DiskTimeout
	switch {
	case hangs && !l.watchdog.isolated && !l.SoleVoter() && l.host.Leads():
		l.watchdog.isolated = true
		l.cfg.Logger.Error("this node's metadata disk hangs; giving up the leadership", "for", stalled)
		l.transport.isolate(true)
		l.host.Resign(fs.E("metadata", fs.KindUnavailable, l.cfg.Name, errDiskHangs))
	case !hangs && l.watchdog.isolated:
		l.watchdog.isolated = false
		l.transport.isolate(false)
		if err := l.requestTransfer(); err != nil {
			l.cfg.Logger.Info("the leadership transfer failed; the voters hold an election", "err", err)
		}
	}
}

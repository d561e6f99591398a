package raftlog

import (
	"errors"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A disk that hangs holds up raft's main loop and not its heartbeats: the others would follow a leader for ever who commits nothing. So one whose
// log has waited for its disk for longer than defaultDiskTimeout falls silent, as if it were dead, and refuses what it is asked. When the disk goes on, somebody else
// leads; if not, this node asks for it.

var errDiskHangs = errors.New("the disk of this node's metadata hangs; another node takes over")

// diskWatchdog knows for how long the log has waited for its disk and got nothing from it.
type diskWatchdog struct {
	mu      sync.Mutex
	waiting int       // calls
	since   time.Time // the first of them began, or another ended

	syncTime time.Duration // that one takes, on average over the last ones

	isolated bool // this node has fallen silent; for the goroutine that looks
}

// timeSync measures a flush of the disk.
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
	return err
}

// SyncTime returns a moving average of how long an fsync of the log takes.
func (l *Log) SyncTime() time.Duration {
	l.watchdog.mu.Lock()
	defer l.watchdog.mu.Unlock()
	return l.watchdog.syncTime
}

func (w *diskWatchdog) begin() { w.addWaiting(1) }
func (w *diskWatchdog) end()   { w.addWaiting(-1) }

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

// watchDisk is called again and again.
func (l *Log) watchDisk() {
	waits := l.watchdog.stalledFor()
	hangs := waits > l.cfg.DiskTimeout
	switch {
	case hangs && !l.watchdog.isolated && !l.SoleVoter() && l.host.Leads():
		l.watchdog.isolated = true
		l.cfg.Logger.Error("the disk of this node's metadata hangs: another node is to lead", "for", waits)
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

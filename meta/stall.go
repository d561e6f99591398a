package meta

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A disk that hangs holds up raft's main loop and not its heartbeats: the others would follow a leader for ever who commits nothing. So one whose
// log has waited for its disk for longer than diskPatience falls silent, as if it were dead, and refuses what it is asked. When the disk goes on, somebody else
// leads; if not, this node asks for it.

// diskPatience is how long a leader waits for its disk: longer than the pauses that cheap memory cards make.
const diskPatience = 5 * time.Second

var errDiskHangs = errors.New("the disk of this node's metadata hangs; another node takes over")

// diskWatch knows for how long the log has waited for its disk and got nothing from it.
type diskWatch struct {
	mu      sync.Mutex
	waiting int       // calls
	since   time.Time // the first of them began, or another ended

	flush time.Duration // that one takes, on average over the last ones

	mute bool // this node has fallen silent; for the goroutine that looks
}

// flushed measures a flush of the disk.
func (w *diskWatch) flushed(flush func() error) error {
	began := time.Now()
	err := flush()
	took := time.Since(began)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.flush == 0 {
		w.flush = took
	}
	w.flush += (took - w.flush) / 16
	return err
}

// FlushTime is how long the disk of this node's directory takes for a flush, on average over the last ones: whoever closes a file waits for that.
func (n *Node) FlushTime() time.Duration {
	l, ok := n.log.(*raftLog)
	if !ok {
		return 0
	}
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	return l.disk.flush
}

func (w *diskWatch) begin() { w.change(1) }
func (w *diskWatch) end()   { w.change(-1) }

func (w *diskWatch) change(calls int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == 0 || calls < 0 {
		w.since = time.Now()
	}
	w.waiting += calls
}

func (w *diskWatch) waits() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == 0 {
		return 0
	}
	return time.Since(w.since)
}

// watchDisk is called again and again.
func (l *raftLog) watchDisk(context.Context) {
	waits := l.disk.waits()
	hangs := waits > l.n.o.diskPatience
	switch {
	case hangs && !l.disk.mute && !l.lone() && l.n.leads():
		l.disk.mute = true
		l.n.o.Logger.Error("the disk of this node's metadata hangs: another node is to lead", "for", waits)
		l.links.silence(true)
		l.n.resign(fs.E("metadata", fs.KindUnavailable, l.n.o.Name, errDiskHangs))
	case !hangs && l.disk.mute:
		l.disk.mute = false
		l.links.silence(false)
		if err := l.handOver(); err != nil {
			l.n.o.Logger.Info("the leadership transfer failed; the voters hold an election", "err", err)
		}
	}
}

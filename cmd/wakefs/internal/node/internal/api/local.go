package api

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// localWait is how long a report waits for a probe.
const localWait = reportTimeout / 4

// A localProbe finds out what only this node can know. It starts processes and reads files, which
// may be slow or hang. The node must not seem unreachable then, so get falls back to the last
// result.
type localProbe struct {
	probe func() diagnosis.Local

	mu      sync.Mutex
	last    diagnosis.Local
	running chan struct{} // closed when the probe ends; nil if none runs
}

func newLocalProbe(p *Parts) *localProbe {
	return &localProbe{probe: func() diagnosis.Local {
		local := p.Local()
		_, err := p.Sandbox()
		setSandbox(&local, err, p.Programs())
		return local
	}}
}

func setSandbox(local *diagnosis.Local, err error, programs admin.Programs) {
	local.Sandbox = ""
	if err != nil {
		local.Sandbox = err.Error()
	}
	local.Programs = programs.Error
	local.Missing = programs.Missing
}

func (l *localProbe) get() diagnosis.Local {
	select {
	case <-l.start():
	case <-time.After(localWait):
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// start begins a probe unless one runs, and returns the channel that its end closes.
func (l *localProbe) start() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.running == nil {
		l.running = make(chan struct{})
		go l.run()
	}
	return l.running
}

func (l *localProbe) run() {
	local := l.probe()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = local
	close(l.running)
	l.running = nil
}

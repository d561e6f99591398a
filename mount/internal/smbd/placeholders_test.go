package smbd

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const finder, scanner = 100, 200

// A play records the releases of a table.
type play struct {
	*Placeholders
	t      *testing.T
	output bytes.Buffer
	broken []fs.Ino

	releasedMu sync.Mutex
	released   []fs.Ino
}

func inVirtualTime(t *testing.T, steps func(*play)) {
	synctest.Test(t, func(t *testing.T) {
		p := &play{t: t}
		p.Placeholders = NewPlaceholders(slog.New(slog.NewTextHandler(&p.output, nil)))
		steps(p)

		p.after(2 * maxHold)
		if len(p.files)+len(p.clients) > 0 {
			t.Errorf("%d files and %d clients are left", len(p.files), len(p.clients))
		}
	})
}

func (p *play) hold(ino fs.Ino, process uint32) {
	p.Hold(ino, process, p.releaser(ino), func() { p.broken = append(p.broken, ino) })
}

func (p *play) releaser(ino fs.Ino) func() {
	return func() {
		p.releasedMu.Lock()
		defer p.releasedMu.Unlock()
		p.released = append(p.released, ino)
	}
}

// after waits, and checks which files were released since its last call.
func (p *play) after(wait time.Duration, want ...fs.Ino) {
	p.t.Helper()
	time.Sleep(wait)
	synctest.Wait()

	p.releasedMu.Lock()
	defer p.releasedMu.Unlock()
	if !slices.Equal(p.released, want) {
		p.t.Fatalf("released %v, want %v", p.released, want)
	}
	p.released = nil
}

func TestWrittenFileLingersOnce(t *testing.T) {
	inVirtualTime(t, func(p *play) {
		const empty, first, second = 1, 2, 3 // handles of one file
		p.hold(empty, finder)
		p.Linger(1, finder, p.releaser(first))
		p.after(linger-1, empty)

		p.Linger(1, finder, p.releaser(second))
		p.after(0, second)
		p.after(1, first)
	})
}

func TestWrittenFilesKeepTheirOrder(t *testing.T) {
	inVirtualTime(t, func(p *play) {
		slow := make(chan struct{})
		p.Linger(3, finder, func() {
			<-slow
			p.releaser(3)()
		})
		p.Linger(2, finder, p.releaser(2))
		p.Linger(1, finder, p.releaser(1))
		p.Linger(4, scanner, p.releaser(4))

		p.Release(2)
		p.after(linger, 2, 4)
		close(slow)
		p.after(0, 3, 1)
	})
}

func TestBrokenCopyLeavesItsEmptyFilesUnfinished(t *testing.T) {
	inVirtualTime(t, func(p *play) {
		p.hold(1, finder)
		p.hold(2, scanner)
		p.Linger(3, finder, p.releaser(3))

		p.Abandon(finder)
		p.after(0, 1)
		p.after(quiet, 3, 2)
		if !slices.Equal(p.broken, []fs.Ino{1}) {
			t.Errorf("the files %v are unfinished, want only 1", p.broken)
		}
	})
}

func TestFilesWaitUntilTheirClientIsQuiet(t *testing.T) {
	inVirtualTime(t, func(p *play) {
		p.hold(1, finder)
		p.hold(2, scanner)
		p.after(quiet - 1)
		p.hold(3, finder)
		p.after(1, 2)

		end := p.Writing(finder)
		p.after(5 * quiet) // the mount is slow
		end()
		p.after(quiet - 1)
		p.Writing(scanner)()
		p.after(1, 1, 3)
	})
}

func TestNextWriterEndsTheHold(t *testing.T) {
	inVirtualTime(t, func(p *play) {
		p.hold(1, finder)
		end := p.Writing(finder)
		p.hold(1, finder)
		p.after(0, 1)

		p.Release(2)
		p.after(0)
		p.Release(1)
		end()
		p.after(0, 1)
	})
}

func TestHoldsAreBounded(t *testing.T) {
	inVirtualTime(t, func(p *play) {
		p.hold(1, scanner)
		end := p.Writing(scanner)
		p.after(maxHold - 1)
		p.after(1, 1)
		end()

		var all []fs.Ino
		for ino := range fs.Ino(maxHeld + 2) {
			p.hold(ino, finder)
			all = append(all, ino)
		}
		p.after(0, all[maxHeld:]...)
		p.after(quiet, all[:maxHeld]...)
		if strings.Count(p.output.String(), "too many") != 1 {
			p.t.Errorf("the log has:\n%s", &p.output)
		}
	})
}

func TestCloseReleasesAll(t *testing.T) {
	inVirtualTime(t, func(p *play) {
		p.Hold(1, finder, func() { time.Sleep(time.Minute) }, func() {}) // a slow release delays no other
		p.hold(2, finder)

		ctx, cancel := context.WithTimeout(p.t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		p.Close(ctx)
		if took := time.Since(start); took != time.Second {
			p.t.Errorf("Close took %v", took)
		}

		p.hold(3, finder)
		p.after(0, 2, 3)
	})
}

package cli

import (
	"fmt"
	"os"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// A progressDisplay shows a transfer on standard error: in one line that it redraws on a terminal,
// and otherwise in a new line now and then.
type progressDisplay struct {
	quiet, terminal bool
	phase           string
	shown           time.Time // when the last line was
}

const clearLine = "\r\x1b[K"

func newProgressDisplay(quiet bool) *progressDisplay {
	return &progressDisplay{quiet: quiet, terminal: !quiet && isTerminal(os.Stderr), shown: time.Now()}
}

func progressLine(p *admin.OffsiteProgress) string {
	if p.Of == 0 {
		return readable(p.Phase)
	}
	return fmt.Sprintf("%s: %s of %s (%d%%)", readable(p.Phase), humanize.IBytes(p.At), humanize.IBytes(p.Of), 100*p.At/p.Of)
}

func (d *progressDisplay) show(p *admin.OffsiteProgress) {
	if p == nil || d.quiet {
		return
	}
	age := time.Since(d.shown)
	switch {
	case d.terminal && (p.Phase != d.phase || age > 100*time.Millisecond):
		fmt.Fprint(os.Stderr, clearLine, progressLine(p))
	case age > 10*time.Second:
		fmt.Fprintln(os.Stderr, progressLine(p))
	default:
		return
	}
	d.phase, d.shown = p.Phase, time.Now()
}

func (d *progressDisplay) end() {
	if d.terminal {
		fmt.Fprint(os.Stderr, clearLine)
	}
}

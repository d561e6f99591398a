package triggers

import (
	"fmt"
	"strings"
	"time"
)

// AppendText appends an entry in readable form: a summary line, then the error and the function's
// output, indented. The text is safe for a terminal; see AppendPrintable.
func (e *Entry) AppendText(b []byte) []byte { return AppendPrintable(b, e.text()) }

func (e *Entry) text() []byte {
	name := strings.ReplaceAll(e.Trigger, "\n", `\n`) // a newline would forge an entry
	b := fmt.Appendf(nil, "%s  %s  %s", e.Time.Format("2006-01-02 15:04:05.000"), name, e.Result)
	if e.Invocation != 0 {
		b = fmt.Appendf(b, "  #%d", e.Invocation)
		if e.Attempt > 1 {
			b = fmt.Appendf(b, " attempt %d", e.Attempt)
		}
		b = fmt.Appendf(b, "  %s", e.Event)
		if e.Path != "" {
			b = fmt.Appendf(b, " %q", e.Path)
		}
		if n := len(e.Batch); n > 1 {
			b = fmt.Appendf(b, " and %d more", n-1)
		}
		b = fmt.Appendf(b, "  %s", e.Wall.Round(10*time.Microsecond))
		if e.Node != "" {
			b = fmt.Appendf(b, "  on %s", e.Node)
		}
	}
	b = append(b, '\n')
	for _, text := range []string{e.Error, e.Output} {
		text = strings.TrimRight(text, "\n")
		if text != "" {
			b = fmt.Appendf(b, "    %s\n", strings.ReplaceAll(text, "\n", "\n    "))
		}
	}
	return b
}

// AppendFiles appends a line with the path of each event of a batch.
func (e *Entry) AppendFiles(b []byte) []byte {
	for i, p := range e.Paths {
		b = fmt.Appendf(b, "    #%d  %q\n", e.Batch[i], p)
	}
	return b
}

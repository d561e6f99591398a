package rt

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// Trace collects the interpreter's output about panics: one line for each function that a panic
// unwinds, even if it is recovered later.
type Trace struct {
	mu     sync.Mutex // guards frames; a leaf lock
	frames []int      // function numbers, innermost first
}

// maxFrames limits the frames kept for a panic.
const maxFrames = 32

var frameName = regexp.MustCompile(`panic: main\.(f|mk)(\d+)([.func]*)\(`)

// Write implements io.Writer.
func (t *Trace) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.frames) < maxFrames {
		// The body of a function with deferred calls is a closure, which is unwound first.
		if m := frameName.FindSubmatch(b); m != nil &&
			(string(m[1]) == "f" && len(m[3]) == 0 || string(m[1]) == "mk" && string(m[3]) == ".func") {
			if n, err := strconv.Atoi(string(m[2])); err == nil {
				t.frames = append(t.frames, n)
			}
		}
	}
	return len(b), nil
}

// take returns the functions that have been unwound since the last call.
func (t *Trace) take() []int {
	t.mu.Lock()
	defer t.mu.Unlock()
	frames := t.frames
	t.frames = nil
	return frames
}

// place formats an encoded position as FILE:LINE, or returns "".
func (p *Program) place(line int) string {
	file := line&(1<<object.InlineBits-1)>>object.LineBits - 1
	if file < 0 || file >= len(p.file.Files) {
		return ""
	}
	return fmt.Sprintf("%s:%d", p.file.Files[file], line&(1<<object.LineBits-1))
}

// callers returns the stack trace for the functions that a panic has unwound. at is the position of
// the panic.
func (p *Program) callers(frames []int, at int) string {
	var b strings.Builder
	inner := 0
	for _, n := range frames {
		f, ok := p.file.Functions[n]
		if !ok {
			continue // not the script's own
		}
		if inner != 0 || at == 0 {
			at = site(&f, inner)
		}
		inner = n
		for i := at >> object.InlineBits; i > 0 && i <= len(p.file.Inlined); i = at >> object.InlineBits {
			fmt.Fprintf(&b, "\t%s: in %s\n", p.place(at), p.file.Inlined[i-1].Name)
			at = p.file.Inlined[i-1].Call
			if at == 0 { // called from library code
				at = site(&f, 0)
			}
		}
		fmt.Fprintf(&b, "\t%s: in %s\n", p.place(at), f.Name)
	}
	return b.String()
}

// site returns the position where f calls callee, or that of f itself if that is ambiguous.
func site(f *object.Function, callee int) int {
	for _, want := range []int{callee, 0} {
		line := 0
		for _, c := range f.Calls {
			if c.Callee == want {
				if line != 0 && line != c.Line {
					return f.Line
				}
				line = c.Line
			}
		}
		if line != 0 {
			return line
		}
	}
	return f.Line
}

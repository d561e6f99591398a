package lower

import (
	"fmt"
	"strings"

	"github.com/wakefs/wakefs/triggers/script/internal/varcheck"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// frame holds the variables and labels of a generated function, including those of the functions
// inlined into it.
type frame struct {
	vars  map[string][]string // names of variables by type
	types []string            // in order of first use
	free  map[string][]string // variables released by inlined functions, by type
	n     int                 // numbers the variables
	sites []object.Site       // calls of functions of the script

	shares bool  // values whose lives do not overlap may have the same variable
	values int   // numbers the values, for package varcheck
	fault  error // why package varcheck has rejected the function or one of its thunks

	blockCount int // numbers the labels
	inlineSize int // instructions inlined so far
}

// variable is a variable of the generated program. Its name has a label.
type variable struct{ name, typ string }

func newFrame() *frame { return &frame{vars: map[string][]string{}, free: map[string][]string{}} }

// fresh returns a new variable of a type.
func (f *frame) fresh(typ string) string {
	f.n++
	name := fmt.Sprint("v", f.n)
	f.declare(name, typ)
	return name
}

func (f *frame) declare(name, typ string) {
	if f.vars[typ] == nil {
		f.types = append(f.types, typ)
	}
	f.vars[typ] = append(f.vars[typ], name)
}

// label returns the name of a variable for a new value; see package varcheck.
func (f *frame) label(name string) string {
	f.values++
	return varcheck.Label(f.values, name)
}

// take returns a released variable of the given type, or a new one.
func (f *frame) take(typ string) variable {
	if free := f.free[typ]; len(free) > 0 {
		f.free[typ] = free[:len(free)-1]
		return variable{f.label(free[len(free)-1]), typ}
	}
	return variable{f.label(f.fresh(typ)), typ}
}

// release makes variables from take available for reuse.
func (f *frame) release(list []variable) {
	if !f.shares {
		return
	}
	for _, v := range list {
		f.free[v.typ] = append(f.free[v.typ], v.name)
	}
}

// sameVariable reports whether two expressions are equal apart from their labels.
func sameVariable(a, b string) bool { return varcheck.Plain(a) == varcheck.Plain(b) }

func (f *frame) declarations() string {
	var o strings.Builder
	for _, t := range f.types {
		fmt.Fprintf(&o, "\tvar %s %s\n", strings.Join(f.vars[t], ", "), t)
	}
	return o.String()
}

// tidy removes jumps to the next line and unused labels, each of which costs the interpreter a
// step.
func tidy(text string) string {
	lines := strings.SplitAfter(text, "\n")
	for changed := true; changed; {
		changed = false
		targeted := map[string]bool{}
		for _, l := range lines {
			if label, ok := strings.CutPrefix(strings.TrimSpace(l), "goto "); ok {
				targeted[label] = true
			}
		}
		kept := lines[:0]
		for i, l := range lines {
			word := strings.TrimSpace(l)
			label, isGoto := strings.CutPrefix(word, "goto ")
			if isGoto && i+1 < len(lines) && strings.TrimSpace(lines[i+1]) == label+":" ||
				isLabel(word) && !targeted[word[:len(word)-1]] {
				changed = true
				continue
			}
			kept = append(kept, l)
		}
		lines = kept
	}
	return separate(strings.Join(lines, ""))
}

// isLabel reports whether a line is a label, such as L12: or BEGIN:.
func isLabel(line string) bool {
	name, ok := strings.CutSuffix(line, ":")
	return ok && name != "" && strings.IndexFunc(name, func(r rune) bool {
		return (r < 'A' || r > 'Z') && (r < '0' || r > '9')
	}) < 0
}

// separate inserts an empty statement between a label and a following jump, label or loop. Without
// it, the interpreter loops forever.
func separate(text string) string {
	var b strings.Builder
	b.Grow(len(text) + 16)
	label := false // the previous statement is a label
	for l := range strings.Lines(text) {
		word := strings.TrimSpace(l)
		next := isLabel(word)
		if label && (next || strings.HasPrefix(word, "return") || strings.HasPrefix(word, "goto") ||
			strings.HasPrefix(word, "continue") || strings.HasPrefix(word, "for")) {
			b.WriteString(";\n")
		}
		b.WriteString(l)
		label = next || label && word == ""
	}
	return b.String()
}

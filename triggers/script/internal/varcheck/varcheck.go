// Package varcheck proves that the variables of a generated function hold the right values. It
// knows nothing of how package lower has assigned the variables, and follows only the final text.
//
// Wherever package lower writes the variable of an SSA value, it adds a [Label] for that value.
// [Check] builds the control-flow graph of the text. From each labeled read, it walks back along
// every path, and the first assignment to the variable must have the same label. A closure, a
// deferred call and a goroutine receive their variables as arguments, so those reads are in the
// text too. Variables without labels are never shared, and need no proof.
//
// labels.go has the annotations, and graph.go parses the text.
package varcheck

import (
	"fmt"
	"slices"
)

// A content is a variable together with the label of a value.
type content struct{ variable, label string }

// A step is a simple statement, or the condition of a compound one.
type step struct {
	text         string
	reads        []content
	writes       []content // the label is empty for an assignment without one
	renames      content   // what the variable holds from here on, in addition to its earlier labels
	before, next []*step
	recovers     bool // see Recovered

	reached bool
	proven  content // the last content that is known to be intact after this step
}

// Check returns an error for a read in the body of a function that may not get its value.
func Check(body string) error {
	steps, err := parse(body)
	if err != nil {
		return err
	}
	markReached(steps[0])

	var order []content
	readers := map[content][]*step{}
	for _, s := range steps {
		for _, c := range s.reads {
			if readers[c] == nil {
				order = append(order, c)
			}
			readers[c] = append(readers[c], s)
		}
	}

	for _, c := range order {
		for _, reader := range readers[c] {
			if err := prove(c, reader, steps[0]); err != nil {
				return err
			}
		}
	}
	return nil
}

func markReached(entry *step) {
	entry.reached = true
	for pending := []*step{entry}; len(pending) > 0; pending = pending[1:] {
		for _, s := range pending[0].next {
			if !s.reached {
				s.reached = true
				pending = append(pending, s)
			}
		}
	}
}

// prove walks back from a step that reads c to the assignments of its variable.
func prove(c content, reader, entry *step) error {
	isVariable := func(w content) bool { return w.variable == c.variable }
	mayBeUnset := false

	for pending := slices.Clone(reader.before); len(pending) > 0; pending = pending[1:] {
		s := pending[0]
		if !s.reached || s.proven == c {
			continue
		}
		s.proven = c

		switch {
		case s.renames == c || slices.Contains(s.writes, c):
		case slices.ContainsFunc(s.writes, isVariable):
			return fmt.Errorf("%q reads %s after %q has overwritten it", reader.text, c.variable, s.text)
		case s == entry && !mayBeUnset:
			return fmt.Errorf("%q may read %s before its assignment", reader.text, c.variable)
		default:
			// Nothing recovers before the function has allocated its results.
			mayBeUnset = mayBeUnset || s.recovers
			pending = append(pending, s.before...)
		}
	}
	return nil
}

package varcheck

import (
	"strconv"
	"strings"
)

// Control characters delimit labels and notes. A program has none of its own, because its string
// literals are quoted.
const (
	labelBegin = "\x01"
	labelEnd   = "\x02"
	noteBegin  = "\x03"
	noteEnd    = "\x04"
)

// Label returns the name of a variable, labeled with the number of the value that the variable is
// meant to hold. The label replaces an earlier one. A suffix may be added to the result.
func Label(value int, variable string) string {
	return labelBegin + strconv.Itoa(value) + labelEnd + Plain(variable)
}

// Next returns a labeled variable with the label of its next value. The moves for the phis of a
// block assign these labels, so that no move can mistake a new value for the old one.
func Next(variable string) string { return strings.Replace(variable, labelEnd, "'"+labelEnd, 1) }

// Plain returns text without its labels and notes, as the interpreter gets it.
func Plain(text string) string {
	if !strings.ContainsAny(text, labelBegin+noteBegin) {
		return text
	}
	return remove(remove(text, noteBegin, noteEnd), labelBegin, labelEnd)
}

// remove deletes each part of text from begin through end.
func remove(text, begin, end string) string {
	var kept strings.Builder
	for text != "" {
		before, rest, _ := strings.Cut(text, begin)
		kept.WriteString(before)
		_, text, _ = strings.Cut(rest, end)
	}
	return kept.String()
}

// A note is text that only the checker sees. The names of its calls:
const (
	holds     = "holds"
	nonEmpty  = "nonEmpty"
	recovered = "recovered"
)

func note(text string) string { return noteBegin + text + noteEnd }

// Holds returns the note for an omitted assignment, whose two sides are the same variable.
func Holds(to, from string) string { return note(holds + "(" + to + ", " + from + ")\n") }

// Undefined returns the note that a value may have any content from here on, like the key of a
// range that has ended.
func Undefined(variable string) string { return note(variable + " = _\n") }

// Unreachable returns the note for a place that the program never reaches, as after a panic.
func Unreachable() string { return note("return\n") }

// NonEmpty returns the operand of a range statement, with the note that it has an element.
func NonEmpty(operand string) string { return note(nonEmpty+"(") + operand + note(")") }

// Recovered returns the note that precedes the code for a recovered panic. That code may follow any
// earlier statement.
func Recovered() string { return note(recovered + "()\n") }

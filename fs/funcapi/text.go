package funcapi

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// This file has the text form of the function log: its writer, and then its parser.

const timeLayout = "2006-01-02 15:04:05.000"

// AppendText appends an entry in readable form: a summary line, then the error and the function's
// output, indented. The text is safe for a terminal; see AppendPrintable.
func (e *Entry) AppendText(b []byte) []byte { return AppendPrintable(b, e.text()) }

func (e *Entry) text() []byte {
	name := strings.ReplaceAll(e.Trigger, "\n", `\n`) // a newline would forge an entry
	b := fmt.Appendf(nil, "%s  %s  %s", e.Time.Format(timeLayout), name, e.ResultText())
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
	for _, text := range []string{e.Error, e.Output, e.StepText(), e.RejectionText()} {
		text = strings.TrimRight(text, "\n")
		if text != "" {
			b = fmt.Appendf(b, "    %s\n", strings.ReplaceAll(text, "\n", "\n    "))
		}
	}
	return b
}

// StepText says which step of its event a call was, or is empty if the event has only one.
func (e *Entry) StepText() string {
	switch {
	case e.Again && e.Result == ResultDone:
		return fmt.Sprintf("wakefs: step %d has asked for another", e.Step+1)
	case e.Step > 0:
		return fmt.Sprintf("wakefs: this was step %d", e.Step+1)
	}
	return ""
}

// AppendFiles appends a line with the path of each event of a batch.
func (e *Entry) AppendFiles(b []byte) []byte {
	for i, p := range e.Paths {
		b = fmt.Appendf(b, "    #%d  %q\n", e.Batch[i], p)
	}
	return b
}

// summaryLine matches the first line of Entry.AppendText.
var summaryLine = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d\S+ \S+)  .+?  ([a-z]+)` +
		`(?:  #(\d+)(?: attempt (\d+))?  (\w+)(?: ("(?:\\.|[^"\\])*"))?` +
		`(?: and (\d+) more)?  (\S+)(?:  on (.*))?)?$`)
})

// ParseJournal returns the calls in a part of a function's log in the file system, oldest first.
// That text has no versions, effects or usage, and its times are taken as local. The function's
// owner can write to it, so what cannot be parsed is skipped.
func ParseJournal(text, function string, owner uint32) (calls []Entry) {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		m := summaryLine().FindStringSubmatch(line)
		if m == nil {
			continue
		}
		if m[2] == ResultRemoved { // those were another function's
			calls = nil
		}
		var body []string
		for _, next := range lines[i+1:] {
			rest, indented := strings.CutPrefix(next, "    ")
			if !indented {
				break
			}
			body = append(body, rest)
		}
		if e, ok := parseCall(m, body); ok {
			e.Trigger, e.Owner = function, &owner
			calls = append(calls, e)
		}
	}
	return calls
}

// parseCall takes the submatches of summaryLine, and the indented lines that follow.
func parseCall(m, body []string) (e Entry, ok bool) {
	began, timeErr := time.ParseInLocation(timeLayout, m[1], time.Local)
	id, idErr := strconv.ParseUint(m[3], 10, 64)
	attempt, attemptErr := strconv.ParseUint(cmp.Or(m[4], "1"), 10, 32)
	path, pathErr := strconv.Unquote(cmp.Or(m[6], `""`))
	more, moreErr := strconv.Atoi(cmp.Or(m[7], "0"))
	wall, wallErr := time.ParseDuration(m[8])
	lacksFiles := more > 0 && more >= len(body)
	if cmp.Or(timeErr, idErr, attemptErr, pathErr, moreErr, wallErr) != nil || lacksFiles {
		return e, false
	}
	e = Entry{
		Time: began, Result: m[2], Invocation: id, Attempt: uint32(attempt), Event: m[5], Path: path,
		Wall: wall, Node: m[9],
	}
	if more > 0 {
		files := len(body) - more - 1
		for _, line := range body[files:] {
			number, quoted, _ := strings.Cut(strings.TrimPrefix(line, "#"), "  ")
			id, idErr := strconv.ParseUint(number, 10, 64)
			path, pathErr := strconv.Unquote(quoted)
			if idErr != nil || pathErr != nil {
				return e, false
			}
			e.Batch, e.Paths = append(e.Batch, id), append(e.Paths, path)
		}
		body = body[:files]
	}
	if e.Result == rejectedWord {
		e.Result = ResultDone
	}
	if e.Result == ResultDone {
		body = e.parseRejections(body)
	}
	if e.Result != ResultDone && len(body) > 0 {
		e.Error, body = body[0], body[1:]
	}
	e.Output = strings.Join(body, "\n")
	return e, true
}

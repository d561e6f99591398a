package wakerclone

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A logEntry is a line of rclone's standard error.
type logEntry struct {
	Level, Msg, Object string
	ObjectType         string
	Stats              *counters
}

// counters grow while rclone works. It prints them every second.
type counters struct{ Bytes, Checks, Transfers, Renames, Deletes int64 }

func (e logEntry) isError() bool {
	return e.Level == "error" || e.Level == "critical" || e.Level == "fatal"
}

// errStalled ends an rclone that makes no progress. Its SMB client can wait for ever on a
// connection that has closed, which no timeout of its own covers.
var errStalled = errors.New("rclone has made no progress")

// errNotBegun ends an rclone that has not reached its first file; see runOn.
var errNotBegun = errors.New("rclone has not begun")

// An output collects what rclone prints, and fails if that shows no progress for too long.
type output struct {
	out    []byte
	log    []logEntry
	failed bool // rclone has exited with an error
	listed bool // it has found the named files in listings, and has not asked for each

	now      func() time.Time
	limit    time.Duration
	toBegin  time.Duration // if not 0, a shorter limit until the counters first change
	advanced time.Time     // the last sign of progress
	counters counters
	partial  []byte // the beginning of a line
}

func (o *output) mentions(text string) bool {
	return slices.ContainsFunc(o.log, func(e logEntry) bool { return strings.Contains(e.Msg, text) })
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func (o *output) writeStdout(p []byte) (int, error) {
	o.out = append(o.out, p...)
	o.advanced = o.now()
	return len(p), nil
}

func (o *output) writeStderr(p []byte) (int, error) {
	o.partial = append(o.partial, p...)
	end := bytes.LastIndexByte(o.partial, '\n') + 1
	for line := range bytes.Lines(o.partial[:end]) {
		o.addLine(line[:len(line)-1])
	}
	o.partial = o.partial[end:]

	switch silence := o.now().Sub(o.advanced); {
	case o.toBegin > 0 && silence > min(o.toBegin, o.limit):
		return 0, errNotBegun
	case silence > o.limit:
		return 0, errStalled
	}
	return len(p), nil
}

var logTime = regexp.MustCompile(`^\d{4}/\d\d/\d\d \d\d:\d\d:\d\d `)

func (o *output) addLine(line []byte) {
	var entry logEntry
	if json.Unmarshal(line, &entry) != nil { // its last words are plain text
		entry = logEntry{Level: "error", Msg: string(logTime.ReplaceAll(line, nil))}
	}

	isDebug := entry.Level == "debug" || strings.HasPrefix(entry.Msg, "DEBUG")
	switch {
	case isDebug && !strings.HasPrefix(entry.Msg, droppedText): // these can have the password
	case entry.Stats == nil:
		o.log = append(o.log, entry)
	case *entry.Stats == o.counters:
		return
	default:
		o.counters = *entry.Stats
		o.toBegin = 0
	}
	o.advanced = o.now()
}

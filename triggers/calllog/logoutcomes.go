package calllog

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

// Each function has two series of files of its own, which no other function's output rotates.
const (
	wholeEntries = "entries"
	outcomes     = "outcomes" // entries without output, so that a function's own output costs no reach
)

// maxOutcomeError bounds the error of an outcome, in bytes.
const maxOutcomeError = 1 << 10

// writeOwn appends an entry, whose JSON line is given too, to the files of its function.
func (l *Log) writeOwn(e *funcapi.Entry, line []byte) error {
	err := l.own.Append(e.Trigger, wholeEntries, line)
	return errors.Join(err, l.writeOutcome(e))
}

func (l *Log) writeOutcome(e *funcapi.Entry) error {
	outcome := funcapi.Entry{
		Time: e.Time, Trigger: e.Trigger, Invocation: e.Invocation, Batch: e.Batch, Path: e.Path, Paths: e.Paths,
		Result: e.Result, Error: e.Error, Rejected: e.Rejected, Again: e.Again,
	}
	if followsOwnChange(e) {
		outcome.Event, outcome.Chain = e.Event, []string{e.Trigger}
	}
	if len(e.Error) > maxOutcomeError {
		outcome.Error = strings.ToValidUTF8(e.Error[:maxOutcomeError], "") + " …"
	}

	line, err := json.Marshal(outcome)
	if err != nil {
		return err
	}
	return l.own.Append(e.Trigger, outcomes, append(line, '\n'))
}

// followsOwnChange reports whether a call was for the function's own removal, move or chmod of a
// file. Its success does not say how the function has judged that file.
func followsOwnChange(e *funcapi.Entry) bool {
	isOwn := len(e.Chain) > 0 && e.Chain[len(e.Chain)-1] == e.Trigger && len(e.Batch) == 0
	return isOwn && fs.ParseEventType(e.Event)&(fs.EventRemove|fs.EventRename|fs.EventAttrib) != 0
}

// Trace looks for a file among a function's outcomes. It reads no other file of the log.
func (l *Log) Trace(trigger, path string) (t funcapi.Trace, err error) {
	asLogged := string([]rune(path)) // JSON replaces each byte that is not UTF-8
	isPath := func(p string) bool { return p == path || p == asLogged }
	counting := true
	visit := func(e *funcapi.Entry) (more bool) {
		t.Oldest = e.Time
		counting = counting && e.Result != funcapi.ResultRemoved // earlier calls were another function's
		if counting && e.Result == funcapi.ResultDone {
			t.Done += uint64(max(len(e.Batch), 1))
		}

		i := slices.IndexFunc(e.Paths, isPath)
		if i < 0 && !isPath(e.Path) || e.Result == funcapi.ResultDone && followsOwnChange(e) {
			return true
		}
		t.Last = &funcapi.Entry{Time: e.Time, Trigger: trigger, Invocation: e.Invocation, Path: path, Result: e.Result, Error: e.Error}
		t.Last.Again = e.Again
		if i >= 0 && i < len(e.Batch) {
			t.Last.Invocation = e.Batch[i]
		}
		if k := slices.IndexFunc(e.Rejected, func(r funcapi.Rejection) bool { return isPath(r.Path) }); k >= 0 {
			t.Last.Rejected = []funcapi.Rejection{e.Rejected[k]}
		}
		return false
	}

	// Memory has whole errors, and the entries that a full disk has refused.
	ring, _ := l.snapshot()
	for i := len(ring) - 1; i >= 0 && t.Last == nil; i-- {
		if ring[i].Trigger == trigger {
			visit(&ring[i])
		}
	}
	if t.Last != nil || l.file == nil {
		return t, nil
	}

	t = funcapi.Trace{}
	counting = true
	err = l.own.Backward(trigger, outcomes, func(line []byte) bool {
		var e funcapi.Entry
		return json.Unmarshal(line, &e) != nil || visit(&e)
	})
	return t, err
}

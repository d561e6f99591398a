package calllog

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	iofs "io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/calllog/internal/logstore"
)

// A search returns up to maxFound entries, with about maxFoundBytes of text.
const (
	maxFound      = keepEntries
	maxFoundBytes = keepBytes
)

// logKey identifies an entry of the log.
type logKey struct {
	time       int64
	trigger    string
	invocation uint64
	attempt    uint32
	result     string
}

func keyOf(e *funcapi.Entry) logKey {
	return logKey{e.Time.UnixNano(), e.Trigger, e.Invocation, e.Attempt, e.Result}
}

// Found collects entries, newest first, within the limits of a search.
type Found struct {
	Last int // how many are wanted; 0 for all

	list  []funcapi.Entry
	bytes int
	seen  map[logKey]bool
	done  bool
}

// Add adds an entry unless it is there already, and reports whether more are wanted.
func (f *Found) Add(e *funcapi.Entry) (more bool) {
	if f.seen[keyOf(e)] {
		return true
	}
	if len(f.list) == maxFound || f.bytes >= maxFoundBytes {
		f.list[len(f.list)-1].Gap = true
		f.done = true
		return false
	}

	if f.seen == nil {
		f.seen = map[logKey]bool{}
	}
	f.seen[keyOf(e)] = true
	f.list = append(f.list, *e)
	f.bytes += entrySize(e)
	f.done = len(f.list) == f.Last
	return !f.done
}

// Entries ends the search, and returns the entries, oldest first.
func (f *Found) Entries() []funcapi.Entry {
	slices.Reverse(f.list)
	return f.list
}

// Search returns the last matching entries of a function, or of all if trigger is empty, and the
// next number. If last is 0, it returns as many as the limits allow. It reads the files from their
// ends, and only as far as it must. With an error, it returns the entries of the other files.
func (l *Log) Search(trigger string, last int, match func(*funcapi.Entry) bool) ([]funcapi.Entry, uint64, error) {
	found := Found{Last: last}
	wanted := func(e *funcapi.Entry) bool { return (trigger == "" || e.Trigger == trigger) && match(e) }

	ring, next := l.snapshot()
	for i := len(ring) - 1; i >= 0 && !found.done; i-- {
		if wanted(&ring[i]) {
			found.Add(&ring[i])
		}
	}
	if found.done || l.file == nil {
		return found.Entries(), next, nil
	}

	mention := mentionOf(trigger)
	visitLine := func(line []byte) bool {
		var e funcapi.Entry
		if !bytes.Contains(line, mention) || json.Unmarshal(line, &e) != nil {
			return true // it is another function's, or a crash has truncated it
		}
		return !wanted(&e) || l.addedSince(next, &e) || found.Add(&e)
	}

	var err error
	if trigger != "" {
		err = l.own.Backward(trigger, wholeEntries, visitLine)
	}
	for _, name := range slices.Backward(l.sharedFiles()) {
		if !found.done {
			err = errors.Join(err, unlessGone(logstore.Backward(name, visitLine)))
		}
	}
	return found.Entries(), next, err
}

// addedSince reports whether an entry from a file has the number at or a later one.
func (l *Log) addedSince(at uint64, e *funcapi.Entry) bool {
	key := keyOf(e)
	same, _, _ := l.inMemory(at, func(newer *funcapi.Entry) bool { return keyOf(newer) == key })
	return len(same) > 0
}

// mentionOf returns what all lines of a function contain, so that others need not be decoded.
func mentionOf(trigger string) []byte {
	if trigger == "" {
		return nil
	}
	name, _ := json.Marshal(trigger) // a string always can be
	return append([]byte(`"trigger":`), name...)
}

// sharedFiles returns the files that have the entries of all functions, oldest first.
func (l *Log) sharedFiles() []string {
	ext := filepath.Ext(l.file.Filename)
	// an invalid pattern only hides the rotated files
	rotated, _ := filepath.Glob(strings.TrimSuffix(l.file.Filename, ext) + "-*" + ext)
	return append(rotated, l.file.Filename)
}

// unlessGone returns nil if err says that a file is not there yet, or has been rotated away.
func unlessGone(err error) error {
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	return err
}

// eachLogged calls do for each entry in a file of the log.
func eachLogged(name string, do func(*funcapi.Entry)) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	r := bufio.NewReader(f)
	for {
		line, err := r.ReadBytes('\n') // a line is bounded only by the file's size
		var e funcapi.Entry
		if json.Unmarshal(line, &e) == nil { // skip a line truncated by a crash
			do(&e)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

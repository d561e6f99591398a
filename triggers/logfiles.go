package triggers

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// logKey identifies an entry of the log.
type logKey struct {
	time       int64
	trigger    string
	invocation uint64
	attempt    uint32
	result     string
}

func (e *Entry) key() logKey {
	return logKey{e.Time.UnixNano(), e.Trigger, e.Invocation, e.Attempt, e.Result}
}

// fromFiles returns up to want of the newest matching entries that are not in memory. It skips
// unreadable files.
func (l *Log) fromFiles(want int, inMemory map[logKey]bool, match func(*Entry) bool) (out []Entry) {
	ext := filepath.Ext(l.file.Filename)
	// rotated files, oldest first
	files, _ := filepath.Glob(strings.TrimSuffix(l.file.Filename, ext) + "-*" + ext)
	files = append(files, l.file.Filename)
	for _, name := range slices.Backward(files) {
		var found []Entry
		_ = eachLogged(name, func(e *Entry) {
			if match(e) && !inMemory[e.key()] {
				found = append(found, *e)
				if len(found) >= 2*want {
					found = append(found[:0], found[len(found)-want:]...)
				}
			}
		})
		out = append(found, out...)
		if len(out) >= want {
			return out[len(out)-want:]
		}
	}
	return out
}

// eachLogged calls do for each entry in a file of the log.
func eachLogged(name string, do func(*Entry)) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	r := bufio.NewReader(f)
	for {
		line, err := r.ReadBytes('\n') // a line is bounded only by the file's size
		var e Entry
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

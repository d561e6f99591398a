package host

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"path"
	"regexp"
	"slices"
	"strconv"
)

// Most files of a state only count the calls, or list the files that they have handled. A total
// looks like a counter, and an e-mail address like the name of a file. So the call that has read
// such a file must prove its kind: it has counted its own files there, or has added their names.

const (
	// maxExamined is how many bytes of a file are parsed, from its end.
	maxExamined = 64 << 10
	// maxList is the size of the largest list in which a name is looked for, in bytes.
	maxList = 16 << 20
	// maxCounters is how many numbers a file may have. More would be a table.
	maxCounters = 4
)

var (
	// checksumLine matches a checksum as sha256sum prints it, and captures the name.
	checksumLine = regexp.MustCompile(`^[0-9a-fA-F]{32,128}(?: [ *](?:-|([^\t]+)))?$`)
	fileName     = regexp.MustCompile(`^(?:/[^,;\t]+|[^,;\t]+\.[A-Za-z]\w{0,4})$`)
	jsonKey      = regexp.MustCompile(`^[a-z_]+$`)
)

// bookkeeping is a content that has nothing but checksums, and what may be counters and names of
// files.
type bookkeeping struct {
	counters []uint64
	names    map[string]int // how often each occurs
	isList   bool           // it has names or checksums
}

// readBookkeeping returns nil if a file has anything else.
func (f *File) readBookkeeping() *bookkeeping {
	a, err := f.h.spec.GetAttr(f.h.ctx, f.f.Ino())
	if err != nil {
		return nil
	}

	tail := make([]byte, min(a.Size, maxExamined+1))
	n, err := f.f.ReadAt(f.h.ctx, tail, a.Size-int64(len(tail)))
	if err != nil {
		return nil
	}
	return parseBookkeeping(tail[:n])
}

// parseBookkeeping returns nil if the end of a text has anything else.
func parseBookkeeping(text []byte) *bookkeeping {
	if len(text) > maxExamined {
		_, text, _ = bytes.Cut(text[len(text)-maxExamined:], []byte("\n"))
		if len(text) == 0 {
			return nil
		}
	}

	b := &bookkeeping{names: map[string]int{}}
	if !json.Valid(text) {
		for line := range bytes.Lines(text) {
			if !b.add(string(bytes.TrimSpace(line))) {
				return nil
			}
		}
		return b
	}

	for d := jsontext.NewDecoder(bytes.NewReader(text)); ; {
		within, before := d.StackIndex(d.StackDepth())
		token, err := d.ReadToken()
		if errors.Is(err, io.EOF) {
			return b
		}
		if err != nil {
			return nil
		}

		isKey := within == '{' && before%2 == 0 && jsonKey.MatchString(token.String())
		if kind := token.Kind(); (kind == '"' || kind == '0') && !isKey && !b.add(token.String()) {
			return nil
		}
	}
}

// add reports whether a value may be bookkeeping.
func (b *bookkeeping) add(value string) bool {
	if n, err := strconv.ParseUint(value, 10, 64); err == nil {
		b.counters = append(b.counters, n)
		return len(b.counters) <= maxCounters
	}

	b.isList = b.isList || value != ""
	if match := checksumLine.FindStringSubmatch(value); match != nil {
		value = match[1]
	} else if value != "" && !fileName.MatchString(value) {
		return false
	}
	if value != "" {
		b.names[value]++
	}
	return true
}

// isCounter reports whether a content has nothing but counters.
func (b *bookkeeping) isCounter() bool { return len(b.counters) > 0 && !b.isList }

// isProven reports whether the call has shown that what it has read at a path is bookkeeping. read
// may be nil.
func (h *Host) isProven(read *bookkeeping, name string) bool {
	if read == nil || len(read.counters)+len(read.names) == 0 {
		return read != nil
	}

	a, err := h.paths.Resolve(h.ctx, name, false)
	if err != nil || !a.IsRegular() {
		return false
	}
	text, err := h.c.ReadFile(h.ctx, a.Ino, maxList)
	return err == nil && read.isContinuedBy(text, h.work.events)
}

// isContinuedBy reports whether the text that a call has left has advanced each counter by at most
// the number of its files, and whether its new names are theirs.
func (b *bookkeeping) isContinuedBy(text []byte, files []string) bool {
	next := parseBookkeeping(text)
	isStep := func(from, to uint64) bool { return from < to && to-from <= uint64(len(files)) }
	if next == nil || len(b.counters) > 0 && !slices.EqualFunc(b.counters, next.counters, isStep) {
		return false
	}
	if len(b.names) == 0 {
		return true
	}

	own := map[string]bool{}
	for _, p := range files {
		own[path.Base(p)] = true
	}
	for name, count := range next.names {
		if count > b.names[name] && !own[path.Base(name)] {
			return false
		}
	}
	return slices.ContainsFunc(files, func(p string) bool { return bytes.Contains(text, []byte(path.Base(p))) })
}

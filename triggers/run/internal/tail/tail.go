// Package tail keeps the latest line of a stream of text, in bounded memory.
package tail

import (
	"bytes"
	"strings"
	"sync"
)

// Max is the length in bytes at which a line is cut.
const Max = 500

// cutMark ends a line that was cut. An egress.Redactor knows it, and so hides a secret that the cut
// has split.
const cutMark = " … (cut)"

// A Line is the last complete line that is not blank. A line ends with \n, or with the \r by which
// programs overwrite their progress. An unfinished line is not shown, since it may end in part of a
// secret. The zero value is empty, and it is safe for concurrent use.
type Line struct {
	mu         sync.Mutex
	last, next []byte // at most Max+1 bytes each
}

// Add appends text to the stream.
func (l *Line) Add(text []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		part, end := text, bytes.IndexAny(text, "\r\n")
		if end >= 0 {
			part = text[:end]
		}
		l.next = append(l.next, part[:min(len(part), Max+1-len(l.next))]...)
		if end < 0 {
			return
		}
		if len(bytes.TrimSpace(l.next)) > 0 {
			l.last, l.next = l.next, l.last
		}
		l.next, text = l.next[:0], text[end+1:]
	}
}

// String returns the line as valid UTF-8, without its end.
func (l *Line) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.last) > Max {
		return strings.ToValidUTF8(string(l.last[:Max]), "\uFFFD") + cutMark
	}
	return strings.ToValidUTF8(string(l.last), "\uFFFD")
}

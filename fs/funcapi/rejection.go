package funcapi

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A Rejection says that a call has given up on the file of one of its events.
type Rejection struct {
	Invocation uint64 `json:"invocation,omitempty"` // 0 in a preview or a trial
	Path       string `json:"path"`
	Reason     string `json:"reason"` // one line, for the file's readers
}

// rejectedWord stands for ResultDone in the text of a call that has rejected all of its events.
const rejectedWord = "rejected"

// rejectionPrefix begins the line of a Rejection in the text of an entry.
const rejectionPrefix = "wakefs: rejected "

// ResultText returns Result for a person: "rejected" if the call has rejected all of its events.
func (e *Entry) ResultText() string {
	if e.Result == ResultDone && len(e.Rejected) >= max(len(e.Paths), 1) {
		return rejectedWord
	}
	return e.Result
}

// RejectionText has a line for each of the call's rejections.
func (e *Entry) RejectionText() string {
	var b []byte
	for _, r := range e.Rejected {
		b = fmt.Appendf(b, "%s%q: %s\n", rejectionPrefix, r.Path, r.Reason)
	}
	return string(b)
}

// parseRejections moves the lines of RejectionText from the end of a body into the entry, whose
// paths are known. It returns the rest.
func (e *Entry) parseRejections(body []string) []string {
	for len(body) > 0 {
		rest, hasPrefix := strings.CutPrefix(body[len(body)-1], rejectionPrefix)
		quoted, err := strconv.QuotedPrefix(rest)
		if !hasPrefix || err != nil {
			break
		}

		r := Rejection{Invocation: e.Invocation, Reason: strings.TrimPrefix(rest[len(quoted):], ": ")}
		r.Path, _ = strconv.Unquote(quoted) // QuotedPrefix has checked it
		if i := slices.Index(e.Paths, r.Path); i >= 0 {
			r.Invocation = e.Batch[i]
		}
		e.Rejected = append(e.Rejected, r)
		body = body[:len(body)-1]
	}
	slices.Reverse(e.Rejected)
	return body
}

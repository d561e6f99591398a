package run

import (
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/egress"
)

// maxCalls is how many requests a log entry records; later ones are omitted.
const maxCalls = 100

// noteHTTP records the requests of an attempt. They were sent even if a conflict repeats the call.
func noteHTTP(e *funcapi.Entry, calls []egress.Record, v egress.Redactor) {
	for _, c := range calls {
		if len(e.HTTP) == maxCalls {
			return
		}
		c.URL, c.Error = ClipTo(v.Redact(c.URL), maxURL), ClipTo(v.Redact(c.Error), 2*maxURL)
		e.HTTP = append(e.HTTP, funcapi.HTTPCall(c))
	}
}

// noteTCP is noteHTTP for connections.
func noteTCP(e *funcapi.Entry, connections []egress.Connection, v egress.Redactor) {
	for _, c := range connections[:min(len(connections), maxCalls-len(e.TCP))] {
		c.Address, c.Error = v.Redact(c.Address), ClipTo(v.Redact(c.Error), 2*maxURL)
		e.TCP = append(e.TCP, funcapi.TCPCall(c))
	}
}

// maxURL is the length in bytes at which a logged URL is cut.
const maxURL = 500

func ClipTo(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}

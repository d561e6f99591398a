package admin

import (
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
)

type (
	// TraceRequest is the request of "trigger.trace", which asks what a function did with a file.
	TraceRequest struct {
		Trigger string `json:"trigger"`
		Path    []byte `json:"path"`
	}
	// Trace is the response to "trigger.trace".
	Trace struct {
		funcapi.Trace // of the logs of all nodes that have responded
		// Complete says that these logs have every event that the function has ever done.
		Complete bool `json:"complete,omitempty"`
		// Dead is the file's newest dead letter.
		Dead *Invocation `json:"dead,omitempty"`
		// Recorded is a call that history has. It is looked for only if the others say nothing.
		Recorded *RecordedCall `json:"recorded,omitempty"`
	}
	// RecordedCall is a call that has an undo record.
	RecordedCall struct {
		Invocation uint64    `json:"invocation"`
		Time       time.Time `json:"time"`
		Undone     bool      `json:"undone,omitempty"`
	}
)

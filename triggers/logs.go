package triggers

import (
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/calllog"
)

// LogDir holds a folder for each function, with the log of its results and output.
const LogDir = calllog.LogDir

// LogFile is the newest part of a function's log; 1.log is the one before it.
const LogFile = calllog.LogFile

// A Journal copies each function's log into the file system, where its owner can read it with
// ordinary tools.
type Journal = calllog.Journal

// NewJournal returns a Journal; call Run to start it.
func NewJournal(c *client.Client, self fs.Cred, from *Log, log *slog.Logger) *Journal {
	return calllog.NewJournal(c, self, from, log)
}

// Entry records one attempt of a call, or one deployment.
type Entry = calllog.Entry

// The values of Entry.Result.
const (
	ResultDone      = calllog.ResultDone
	ResultFailed    = calllog.ResultFailed
	ResultPostponed = calllog.ResultPostponed
	ResultDead      = calllog.ResultDead
	ResultDropped   = calllog.ResultDropped
	ResultSkipped   = calllog.ResultSkipped
	ResultDeployed  = calllog.ResultDeployed
	ResultRefused   = calllog.ResultRefused
	ResultMissing   = calllog.ResultMissing
	ResultRemoved   = calllog.ResultRemoved
)

// A Log keeps all entries as JSON lines in a file that is rotated by size, and the newest in
// memory.
type Log = calllog.Log

// OpenLog opens the log file at path and loads its newest entries.
func OpenLog(path string) (*Log, error) { return calllog.OpenLog(path) }

// Found collects entries, newest first, within the limits of a search.
type Found = calllog.Found

// A Rejection says that a call has given up on the file of one of its events.
type Rejection = calllog.Rejection

// HTTPCall is the log record of one request that a function made.
type HTTPCall = calllog.HTTPCall

// TCPCall is the log record of one connection that a function or its program made or tried.
type TCPCall = calllog.TCPCall

// A Trace is what a log knows of one function and one file.
type Trace = calllog.Trace

// A PreviewFile is a file that the preview of a draft would have written.
type PreviewFile = calllog.PreviewFile

// AppendPrintable appends text with everything escaped that a terminal could interpret.
func AppendPrintable(b []byte, text []byte) []byte { return calllog.AppendPrintable(b, text) }

// Pace holds a function's statistics from the calls that this node has dispatched.
type Pace = calllog.Pace

// Used holds the totals of a function's calls.
type Used = calllog.Used

// ParseJournal returns the calls in a part of a function's log in the file system, oldest first.
func ParseJournal(text string, function string, owner uint32) (calls []Entry) {
	return calllog.ParseJournal(text, function, owner)
}

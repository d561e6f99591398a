package calllog

import (
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

// OwnedBy returns an entry that only the owner of its function or script may read.
func OwnedBy(owner *fs.Cred, e funcapi.Entry) funcapi.Entry {
	e.Reader = owner
	return e
}

// CountOnly adds an entry to the statistics, and not to the log.
func CountOnly(l *Log, e *funcapi.Entry) { l.stats.note(e) }

// AddOrWarn is Log.Add for callers that go on if the file cannot be written.
func AddOrWarn(l *Log, e funcapi.Entry, log *slog.Logger) { l.addOrWarn(e, log) }

// RecentCalls returns the entries in memory for which a function was called.
func RecentCalls(l *Log) []funcapi.Entry {
	calls, _, _ := l.inMemory(0, func(e *funcapi.Entry) bool { return e.Invocation != 0 && !isWithheld(e) })
	return calls
}

// isWithheld reports whether the entry is of an event that was dropped without a call.
func isWithheld(e *funcapi.Entry) bool { return e.Result == funcapi.ResultDropped && e.Wall == 0 }

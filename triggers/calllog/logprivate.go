package calllog

import (
	"log/slog"

	"github.com/wakefs/wakefs/fs"
)

// A PreviewFile is a file that the preview of a draft would have written.
type PreviewFile struct {
	Path  string `json:"path"`
	Size  int64  `json:"size"`            // bytes
	Type  string `json:"type,omitempty"`  // the media type, judged by the content
	Text  string `json:"text,omitempty"`  // the start of a text, without secrets
	Image []byte `json:"image,omitempty"` // all of an image, unless it is too large
	Error string `json:"error,omitempty"` // why the function's owner cannot read it
}

// Previewed returns the files of Wrote, for an entry from PreviewDraft. It is empty if a node of an
// earlier release has run the draft.
func (e *Entry) Previewed() []PreviewFile { return e.previewed }

// The rest is for the other parts of package triggers. It exports Entry and Log, so methods would
// become part of its API.

// OwnedBy returns an entry that only the owner of its function or script may read.
func OwnedBy(owner *fs.Cred, e Entry) Entry {
	e.owner = owner
	return e
}

// SetResumed records whether the call was postponed before.
func SetResumed(e *Entry, resumed bool) { e.resumed = resumed }

// SetPreviewed records the result of Entry.Previewed.
func SetPreviewed(e *Entry, files []PreviewFile) { e.previewed = files }

// SetContended records a file that both the call and another writer have changed.
func SetContended(e *Entry, path string) { e.contended = path }

// Contended returns what SetContended has recorded.
func Contended(e *Entry) string { return e.contended }

// CountOnly adds an entry to the statistics, and not to the log.
func CountOnly(l *Log, e *Entry) { l.stats.note(e) }

// AddOrWarn is Log.Add for callers that go on if the file cannot be written.
func AddOrWarn(l *Log, e Entry, log *slog.Logger) { l.addOrWarn(e, log) }

// RecentCalls returns the entries in memory for which a function was called.
func RecentCalls(l *Log) []Entry {
	calls, _, _ := l.inMemory(0, func(e *Entry) bool { return e.Invocation != 0 && !e.withheld() })
	return calls
}

// withheld reports whether the entry is of an event that was dropped without a call.
func (e *Entry) withheld() bool { return e.Result == ResultDropped && e.Wall == 0 }

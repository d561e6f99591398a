package admin

import (
	"strings"
	"time"
)

// The requests and responses of undo, provenance and quotas. Paths in requests are bytes, because a
// JSON string cannot hold every file name.
type (
	// UndoRequest is the request of the stream "undo", which returns one UndoReport per line. The
	// last has Done set. It names either a function and its version, or a path.
	UndoRequest struct {
		Trigger string    `json:"trigger,omitempty"`
		Version string    `json:"version,omitempty"` // a prefix
		Path    []byte    `json:"path,omitempty"`
		Since   time.Time `json:"since,omitzero"`
		// Below Path, only deletions by programs are taken back, unless these are set.
		Overwritten bool `json:"overwritten,omitempty"`
		Calls       bool `json:"calls,omitempty"`

		Redo    bool `json:"redo,omitempty"`    // take back the undos of these changes instead
		Partial bool `json:"partial,omitempty"` // take back the rest of a call that has conflicts
		Again   bool `json:"again,omitempty"`   // run the files of the undone calls again
		DryRun  bool `json:"dry_run,omitempty"`
		// Replay also takes back the later calls that stand in the way, and runs them again in order.
		Replay bool `json:"replay,omitempty"`
		// All asks for the outcome of every change, and not only of those with conflicts or
		// narrowed paths, and for every rerun, and not only for the skipped ones.
		All bool `json:"all,omitempty"`
	}
	// UndoReport holds the progress of an undo. It counts calls of functions, and single
	// operations of programs.
	UndoReport struct {
		Version string `json:"version,omitempty"`
		Live    bool   `json:"live,omitempty"` // that version still runs on new events
		Total   uint64 `json:"total"`
		Undone  uint64 `json:"undone"` // including Partly
		Partly  uint64 `json:"partly_undone"`
		Left    uint64 `json:"left"`           // left whole, because of conflicts or gaps
		Already uint64 `json:"already_undone"` // by earlier runs
		Paths   uint64 `json:"paths"`          // paths that were changed back
		Queued  uint64 `json:"queued"`         // events
		// Unselected counts the events that are dropped, since no rule selects their files.
		Unselected uint64 `json:"unselected,omitempty"`
		Skipped    uint64 `json:"skipped,omitempty"` // files that cannot run again
		// The calls of that version that were running at the start. Those of a former version are
		// stopped, and the live version gets their events. Those of the present version go on.
		Stopped int `json:"stopped,omitempty"`
		Running int `json:"running,omitempty"`
		// Later counts the calls that stood in the way, and were taken back to be replayed.
		Later uint64 `json:"later,omitempty"`
		// What else happened below the path, and would need Overwritten or Calls.
		OtherOverwritten uint64 `json:"other_overwritten"`
		OtherCalls       uint64 `json:"other_calls"`
		// Woke has how many events the undo has queued, by function.
		Woke map[string]uint64 `json:"woke,omitempty"`
		// Unrecorded is the age below which no deleted file is kept. Only a leader of release 0.10.0
		// with metadata format 4 sets it.
		Unrecorded float64 `json:"unrecorded_below_seconds,omitempty"`

		Outcomes List[UndoOutcome] `json:"outcomes"`         // since the last report, newest first
		Reruns   []Rerun           `json:"reruns,omitempty"` // since the last report, in order
		DryRun   bool              `json:"dry_run"`
		Done     bool              `json:"done"`
	}
	// Rerun is a file that an undo has queued again or, with Skipped, one that cannot run again.
	Rerun struct {
		Path    string `json:"path"`
		Skipped string `json:"skipped,omitempty"` // deleted, overwritten, moved or superseded
	}
	// UndoOutcome is what became of one call or operation.
	UndoOutcome struct {
		Time       time.Time `json:"time"`
		Trigger    string    `json:"trigger,omitempty"`
		Invocation uint64    `json:"invocation,omitempty"`
		Undone     bool      `json:"undone"`
		Later      bool      `json:"later,omitempty"` // it stood in the way, and is replayed
		Input      string    `json:"input,omitempty"` // the path of such a call's first event
		// Unfinished says that it is not undone, but that some pieces of it are.
		Unfinished bool `json:"unfinished,omitempty"`
		// Changes are those that it had made, and that were taken back.
		Changes   List[PathChange] `json:"changes"`
		Conflicts List[Conflict]   `json:"conflicts"`
		// Narrowed has the paths whose permissions were narrowed, so that they admit no new user.
		Narrowed []string `json:"narrowed,omitempty"`
	}
	// PathChange is the net effect of a call or operation on one path.
	PathChange struct {
		Path string `json:"path"`
		Kind string `json:"change"`         // created, changed, removed or renamed
		From string `json:"from,omitempty"` // the path before it was renamed
		Kept string `json:"kept,omitempty"` // where the former content is
	}
	// Conflict is a path that an undo left alone.
	Conflict struct {
		Path   string  `json:"path"`
		Reason string  `json:"reason"` // changed, gone, taken, not_kept or refused
		Detail string  `json:"detail"`
		By     *Origin `json:"by,omitempty"`   // the call that has changed it since
		Kept   string  `json:"kept,omitempty"` // where the content that was to be restored is
	}
	// Origin names a call of a function.
	Origin struct {
		Trigger    string `json:"trigger"`
		Version    string `json:"version"` // at least the first 16 characters
		Invocation uint64 `json:"invocation"`
		Input      string `json:"input,omitempty"` // its named source, or its event's file
	}

	// CallRequest is the request of "undo.call". The error is KindNotFound if the call has no undo
	// record.
	CallRequest struct {
		Invocation uint64 `json:"invocation"`
		Skip       int    `json:"skip,omitempty"` // changes that earlier responses had
	}
	// CallChanges is the response to "undo.call".
	CallChanges struct {
		Changes List[PathChange] `json:"changes"`
		Undone  bool             `json:"undone"`
		More    bool             `json:"more,omitempty"` // see ReadCallChanges
	}

	// VersionsRequest is the request of "undo.versions", which returns a list of FileVersion,
	// newest first.
	VersionsRequest struct {
		Path  []byte `json:"path"`
		Limit int    `json:"limit"`
	}
	// FileVersion is one state of a file's content and attributes.
	FileVersion struct {
		Path     string      `json:"path"` // where it can be read
		Current  bool        `json:"current"`
		Modified time.Time   `json:"modified_at"`
		Size     int64       `json:"size_bytes"`
		Owner    uint32      `json:"owner"`
		MadeBy   *Origin     `json:"made_by,omitempty"` // absent if a program made it
		Read     List[Input] `json:"read"`              // files that the call read
		End      *VersionEnd `json:"end,omitempty"`     // absent if only a snapshot has it
		// Cut says that older versions are left out, because one response has no room for them.
		Cut bool `json:"older_omitted,omitempty"`
	}
	// Input is a file that a call read.
	Input struct {
		Path    string `json:"path"`
		Changed bool   `json:"changed_since"`
	}
	// VersionEnd says how a version of a file ended.
	VersionEnd struct {
		Time       time.Time `json:"time"`
		Removed    bool      `json:"removed"` // and not overwritten
		Undo       bool      `json:"undo"`
		User       uint32    `json:"user"`
		Trigger    string    `json:"trigger,omitempty"`
		Invocation uint64    `json:"invocation,omitempty"`
	}

	// QuotaRequest is the request of "quota", which returns the list of quotas that apply at Path
	// afterwards, the nearest first, or all if Path is empty. A nil limit stays as it is, and 0 is
	// none.
	QuotaRequest struct {
		Path     []byte `json:"path,omitempty"`
		MaxBytes *int64 `json:"max_bytes,omitempty"`
		MaxFiles *int64 `json:"max_files,omitempty"`
		Remove   bool   `json:"remove,omitempty"`
	}
	// Quota is a directory's limits and usage.
	Quota struct {
		Path     string `json:"path"`
		Bytes    int64  `json:"used_bytes"`
		MaxBytes int64  `json:"max_bytes"` // 0 for no limit
		Files    int64  `json:"files"`
		MaxFiles int64  `json:"max_files"` // 0 for no limit
		Counting bool   `json:"counting"`  // the usage lacks what was there before the quota
	}
)

// Why says why a file cannot run again, and what to do.
func (r *Rerun) Why() string {
	switch r.Skipped {
	case "deleted":
		return "it has been deleted, so its results do not return; restore it from the trash to run it"
	case "overwritten":
		return "the version that the call had has been overwritten, so its results do not return; " +
			"copy it from the trash under a free name to run it, and then drop its dead letter"
	case "moved":
		return "it has been moved out of the function's rules, so its results do not return; move it back to run it"
	case "superseded":
		return "a later file has been sent to this path, whose results it might replace; rename it to run it, or dismiss it"
	}
	return r.Skipped
}

// LaterCall returns the invocation that stands in the way of an undo and is not of the version that
// is undone, or 0. A replay can take it back.
func (c *Conflict) LaterCall(q *UndoRequest) uint64 {
	if c.By == nil || (c.By.Trigger == q.Trigger && strings.HasPrefix(c.By.Version, q.Version[:min(len(q.Version), 16)])) {
		return 0
	}
	return c.By.Invocation
}

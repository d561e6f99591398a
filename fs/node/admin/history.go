package admin

import "time"

// The states of history.
const (
	HistoryNotStarted = "not-started" // no snapshots are possible
	HistoryOff        = "off"         // named snapshots only
	HistoryOn         = "on"
	HistoryPaused     = "paused" // like off, until the disks have space again
)

// The requests and responses about history. Each comment names the call that uses the type.
type (
	// HistoryState is a part of Status and of History.
	HistoryState struct {
		State string `json:"state"` // one of the History constants
		// GaveWay is when automatic history was last deleted to free space, if ever.
		GaveWay time.Time `json:"gave_way_at,omitzero"`
		// Data is the user data that only history keeps. Reclaimable is the part that no named
		// snapshot needs, which counts as free.
		Data        uint64 `json:"data_bytes"`
		Reclaimable uint64 `json:"reclaimable_bytes"`
		Metadata    uint64 `json:"metadata_bytes"`
		UndoRecords uint64 `json:"undo_records"`
		// The ages at which the trash and the automatic snapshots expire. A leader of an earlier
		// release sends neither.
		KeepTrash     float64 `json:"keep_trash_seconds,omitempty"`
		KeepSnapshots float64 `json:"keep_snapshots_seconds,omitempty"`
	}
	// History is the response to "history" and "history.set".
	History struct {
		HistoryState
		Every          float64           `json:"snapshot_every_seconds"`
		MinAge         float64           `json:"min_age_seconds"` // of a file that goes to the trash
		Named          int               `json:"named_snapshots"`
		Automatic      int               `json:"automatic_snapshots"`
		OldestSnapshot time.Time         `json:"oldest_automatic_snapshot,omitzero"`
		OldestRecord   time.Time         `json:"oldest_undo_record,omitzero"`
		Largest        List[HistoryFile] `json:"largest"`
	}
	// HistoryFile is a file and the size of its former content in history.
	HistoryFile struct {
		Path  string `json:"path"`
		Bytes int64  `json:"bytes"`
	}
	// HistoryRequest is the request of "history.set".
	HistoryRequest struct {
		On     bool     `json:"on"`
		MinAge *float64 `json:"min_age_seconds,omitempty"` // nil keeps it
	}
	// RetentionRequest is the request of "history.keep". An age of 0 stays as it is.
	RetentionRequest struct {
		Trash     time.Duration `json:"trash_ns,omitempty"`
		Snapshots time.Duration `json:"snapshots_ns,omitempty"`
		DryRun    bool          `json:"dry_run,omitempty"`
	}
	// Expiring is the response to "history.keep": what the new retention deletes at once.
	Expiring struct {
		UndoRecords int `json:"undo_records"`
		Snapshots   int `json:"automatic_snapshots"`
	}
	// ForgetRequest is the request of "history.forget", and of "history.forgettable", which changes
	// nothing. The path starts at the root of the file system, and need not be UTF-8.
	ForgetRequest struct {
		Path []byte `json:"path"`
	}
	// Forgotten is the response to "history.forget".
	Forgotten struct {
		Path  string `json:"path"`
		Files int    `json:"files"`
	}
	// Forgettable is the response to "history.forgettable".
	Forgettable struct {
		Forgotten
		// Found has a path for each of the first 10,000 files.
		Found []string `json:"found,omitempty"`
	}
	// Erased is the response to "history.erase".
	Erased struct {
		Nodes   int `json:"nodes"`
		Stripes int `json:"stripes_rewritten"`
		// Open is how many deleted files were not erased, because programs have them open.
		Open int `json:"open_files"`
	}
	// SnapshotRequest is the request of "snapshot.create" and "snapshot.delete". The name need not
	// be UTF-8.
	SnapshotRequest struct {
		Name []byte `json:"name"`
	}
	// Snapshot is the response to those. That to "snapshot.list" is a list, oldest first.
	Snapshot struct {
		Name      string    `json:"name"`
		Path      string    `json:"path"` // from the root of the file system
		Taken     time.Time `json:"taken_at"`
		Automatic bool      `json:"automatic"`
	}
)

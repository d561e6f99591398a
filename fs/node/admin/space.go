package admin

// Space says what takes the space on the data disks, in bytes of data before parity. Only a leader
// of this release or a later one reports it.
type Space struct {
	Files     uint64 `json:"files_bytes"`
	Snapshots uint64 `json:"snapshots_bytes"` // only named snapshots need it
	History   uint64 `json:"history_bytes"`   // only automatic history does; it counts as free
	Garbage   uint64 `json:"garbage_bytes"`   // overwritten data; it counts as free
	// Inline is the data of files and of history that is in the metadata, and not on the data
	// disks. With InlinePartial, the leader has not counted all of it yet.
	Inline        uint64 `json:"inline_bytes"`
	InlinePartial bool   `json:"inline_partial"`
	// SnapshotNames has the oldest few of the named snapshots, if a disk is nearly full.
	SnapshotNames []string `json:"snapshot_names,omitempty"`
	// Full says that df has no space left.
	Full bool `json:"full"`
	// Short says that a disk is nearly full. Data that is overwritten or moved is then deleted at
	// once, so backups of the metadata go stale early.
	Short bool `json:"short"`
}

// Reclaiming reports whether full disks are only waiting to be cleaned. It may be called on nil.
func (s *Space) Reclaiming() bool {
	return s != nil && !s.Full && s.Garbage+s.History > (s.Files+s.Snapshots)/32
}

// Kinds of remark.
const (
	RemarkShortOfSpace = "short-of-space"
	RemarkMakingRoom   = "making-room"
	RemarkOldFormat    = "old-format"
)

// Package datadir describes what a node keeps on its machine: the data directory and its disks.
//
// Layout is the file node.json, which records the node's identity and which disk was in which
// folder. A Slot is one such folder as found at startup. Inspect, CheckFolders, CheckUnused and
// Assign compare the slots with the layout and write nothing, so a node that refuses to start has
// changed nothing. Lock and ReleaseStaleLock give one process exclusive use of the directory.
//
// Nothing here is safe for concurrent use; a node calls it while it starts, and when
// `wakefs disk` changes the layout.
package datadir

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	iofs "io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/nodefile"
)

// Layout is the content of node.json.
type Layout struct {
	nodefile.Header

	// folders, absolute or relative to the data directory
	Disks []string `json:"disks"`
	UUIDs []string `json:"uuids"` // UUIDs of the chunk servers in Disks
	// address of the node that this one joined; empty for the first node
	Home   []string `json:"home,omitempty"`
	Fresh  bool     `json:"fresh,omitempty"`  // admitted, but has not completed a start since
	Listen string   `json:"listen,omitempty"` // the last listen address

	// What `wakefs disk` has changed, which overrides the --disk flags; see changes.go.
	Added   []string `json:"added,omitempty"`   // folders among Disks that need no flag
	Removed []string `json:"removed,omitempty"` // folders that are not used despite a flag
	Leaving []string `json:"leaving,omitempty"` // UUIDs of the disks that are being removed

	GivenUp []string `json:"given_up,omitempty"` // UUIDs of disks to declare lost at the next start

	// Alone is set if the metadata was restored or recovered since the node last ran.
	Alone bool `json:"alone,omitempty"`
	// Rewound is set from a restore or recovery until the node has stopped what must not resume by
	// itself: credentials, and functions that use the network.
	Rewound bool `json:"rewound,omitempty"`
	// Others holds the addresses of the other nodes at the restore. None of them may be running
	// when this node starts.
	Others []string `json:"others,omitempty"`

	// SweepAfter is the time until which shards unknown to the metadata must not be deleted.
	SweepAfter time.Time `json:"sweep_after,omitzero"`
}

// uuidOf returns the UUID of the disk that was in folder at the last run, or "".
func (l *Layout) uuidOf(folder string) string {
	if i := slices.Index(l.Disks, folder); i >= 0 && i < len(l.UUIDs) {
		return l.UUIDs[i]
	}
	return ""
}

// Load reads node.json. If there is none, it returns the layout of a new node.
func Load(data string) (l Layout, err error) {
	err = nodefile.Load(data, &l)
	return l, err
}

// Save writes node.json atomically.
func (l *Layout) Save(fsys disk.FS) error {
	b, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}
	return disk.WriteFile(fsys, nodefile.Name, append(b, '\n'))
}

// MetaDir returns the directory of the metadata within a data directory.
func MetaDir(data string) string { return filepath.Join(data, "meta") }

// SessionKey returns the secret with which clients reclaim their sessions after the node restarts.
// It creates the key on first use and stores it in the data directory.
func SessionKey(data string) ([]byte, error) {
	dir, err := disk.OpenDir(data)
	if err != nil {
		return nil, err
	}
	defer dir.Close() // everything is synced already
	key, err := disk.ReadFile(dir, "session.key", 1024)
	if err == nil && len(key) >= 32 {
		return key, nil
	}
	if err != nil && fs.KindOf(err) != fs.KindNotFound && !errors.Is(err, iofs.ErrNotExist) {
		return nil, err
	}
	return RenewSessionKey(dir)
}

// RenewSessionKey replaces that secret. A node that has a trust.json uses the one there instead.
func RenewSessionKey(dir disk.FS) ([]byte, error) {
	key := make([]byte, 32)
	if _, err := rand.Read(key); err != nil {
		return nil, err
	}
	return key, disk.WriteFile(dir, "session.key", key)
}

// Abs returns the absolute form of path, or path itself if the working directory is unknown.
func Abs(path string) string {
	if a, err := filepath.Abs(path); err == nil {
		return a
	}
	return path
}

// Joined reports whether the node joined an existing file system instead of creating one.
func (l *Layout) Joined() bool { return len(l.Home) > 0 }

// KeepUnknown is how long shards stay that restored metadata does not refer to. Newer metadata
// may still turn up.
const KeepUnknown = 7 * 24 * time.Hour

// SweepDeadline returns the value of Layout.SweepAfter for a node that finds at now (ns since the
// Unix epoch) that its disks may be newer than the metadata.
func SweepDeadline(now int64) time.Time {
	return time.Unix(0, now).Add(KeepUnknown).UTC().Truncate(time.Second)
}

// Deleted reports whether the data directory of a running node has been deleted. The node keeps
// working on its open files until it exits.
func Deleted(data string) bool {
	_, err := nodefile.Read(data)
	return fs.KindOf(err) == fs.KindNotFound
}

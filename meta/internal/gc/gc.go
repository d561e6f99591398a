// Package gc is the leader's garbage collector for deleted files. It works in two stages.
//
// An inode that loses its last name becomes an orphan. Once no session can have it open, the Reaper
// deletes its extents in bounded Txs. A stripe that no extent refers to any more is dead. The
// Collector retains it for a while, then deletes its shards on the chunk servers, and last its
// record.
//
// Orphans and dead stripes are indexed in the replicated state by the Txs that create them. Neither
// stage scans the file system, and a new leader continues where the previous one stopped.
//
// A stripe of which only a part is overwritten stays alive. When disks run short of space, the
// VictimFinder chooses such stripes for the janitor to empty.
//
// The only mutex is that of the Reaper's orphan table. It is never held while the Host is called.
package gc

import (
	"context"
	"log/slog"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Host is what garbage collection needs from the metadata node.
type Host interface {
	// Leads reports whether the node is the serving leader.
	Leads() bool
	// Read calls f with the applied state. It fails if the node does not lead.
	Read(f func(kv.Reader) error) error
	// Commit proposes a Tx and waits until it is applied.
	Commit(ctx context.Context, tx *fs.Tx) (fs.Result, error)
}

// Config configures a Reaper and a Collector. The Reaper uses only Keeps, Clock and Logger.
type Config struct {
	// Keeps reports whether an orphan must stay although all live sessions have released it.
	Keeps func(fs.Ino) (bool, error)
	// Servers is used to delete shards. If it is nil, dead stripes are never deleted.
	Servers fs.Servers
	// ServerStatus returns the latest report of a chunk server.
	ServerStatus func(fs.ServerID) fs.ServerStatus
	// KeepDead is how long dead stripes are retained, space permitting.
	KeepDead time.Duration
	// CopyMetadata, if set, returns when it has tried to copy the metadata to the data disks.
	CopyMetadata func(context.Context)

	Clock  func() int64 // ns since the Unix epoch
	Logger *slog.Logger
}

// retryDelay is the pause after a failed pass.
const retryDelay = 5 * time.Second

package node

import (
	"os"
	"path/filepath"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/worker"
)

// environment is what a simulation replaces for each process, besides the disks (disk.Simulate) and
// the network (wire.Simulate).
type environment struct {
	version string
	clock   func() int64 // ns since the Unix epoch
	dialer  func(wire.Dialer) wire.Dialer
	newPool func(worker.Options) pool
	openLog func(data string) (*calllog.Log, error)

	dialBucket offsite.Dialer

	tuneMeta   func(*meta.Options)
	tuneChunks func(*chunks.Options)
	window     int // see dispatch.Options
}

// thisMachine returns the environment of a real process.
func thisMachine() environment {
	return environment{
		version: Version(),
		clock:   func() int64 { return time.Now().UnixNano() },
		dialer:  func(d wire.Dialer) wire.Dialer { return d },
		newPool: func(o worker.Options) pool { return worker.NewPool(o) },
		openLog: func(data string) (*calllog.Log, error) {
			logs := filepath.Join(data, "logs")
			if err := os.MkdirAll(logs, 0o700); err != nil {
				return nil, err
			}
			return calllog.OpenLog(filepath.Join(logs, "functions.jsonl"))
		},
		dialBucket: offsite.DialS3,
		tuneMeta:   func(*meta.Options) {},
		tuneChunks: func(*chunks.Options) {},
	}
}

package worker

import (
	"sync"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/internal/workspace"
)

// A Host serves one invocation and its programs, and learns from the Pool how they are doing.
type Host interface {
	command.Host

	// Owner returns the user as whom the function runs.
	Owner() uint32
	// Key returns the result of wake.Context.Key.
	Key() string
	// SharedBy receives the lock under which the Pool uses the Host, so that the caller can use the
	// Host too while the script runs.
	SharedBy(mu sync.Locker)
	// UseWorkSpace says where the files of the work folder are kept. memory returns how many bytes
	// of memory the folder takes, and may be called at any time.
	UseWorkSpace(space *workspace.Space) (memory func() int64)
	// Output receives what the script logs and prints, while the script runs.
	Output(text []byte)
	// NoteWaiting is told when the script begins or ends a wait for a connection.
	NoteWaiting(on bool)
}

package api

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
)

// stagedBuilds holds the builds that commands have sent ahead of an installation, because they do
// not fit into one message. The deployer checks their hashes, as for any saved build.
type stagedBuilds struct {
	mu   sync.Mutex // a leaf lock
	byID map[string][]byte
	size int // of all, in bytes
}

const (
	maxStaged = 2 * script.MaxBuild // bytes
	// keepStaged is how long the build of a command that has died takes memory. A command that is
	// slower than this fails, and changes nothing.
	keepStaged = 30 * time.Minute
)

func (h *triggerHandlers) stageBuild(_ context.Context, q admin.BuildPiece) (admin.None, error) {
	s := h.staged
	if q.Offset == 0 {
		s.take(q.ID)
		time.AfterFunc(keepStaged, func() { s.take(q.ID) })
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	had := s.byID[q.ID]
	switch {
	case q.Offset < 0 || q.Offset > len(had):
		return admin.None{}, errNotStaged
	case s.size+len(q.Data) > maxStaged:
		return admin.None{}, fs.Errorf("install", fs.KindNoSpace, "", "other builds are being installed; try again later")
	}

	if s.byID == nil {
		s.byID = make(map[string][]byte)
	}
	s.byID[q.ID] = append(had[:q.Offset], q.Data...)
	s.size += len(s.byID[q.ID]) - len(had)
	return admin.None{}, nil
}

var errNotStaged = fs.Errorf("install", fs.KindNotFound, "",
	"the node does not have the function's build, perhaps because the leader has changed; run the command again")

// take removes a build, and returns it or nil.
func (s *stagedBuilds) take(id string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()

	content := s.byID[id]
	delete(s.byID, id)
	s.size -= len(content)
	return content
}

// buildsFor returns the install.Installer.Build of one request: it finds a build that was staged,
// or one that the function has had.
func (h *triggerHandlers) buildsFor() func(context.Context, string, *script.Build) ([]byte, error) {
	taken := make(map[string][]byte) // an installation is repeated after a conflict
	return func(ctx context.Context, name string, b *script.Build) ([]byte, error) {
		if taken[b.ID()] == nil {
			taken[b.ID()] = h.staged.take(b.ID())
		}
		if content := taken[b.ID()]; int64(len(content)) == b.Size() {
			return content, nil
		}

		content, err := h.deployer().StoredBuild(ctx, name, b)
		if errors.Is(err, triggers.ErrNoBuild) {
			return nil, errNotStaged
		}
		return content, err
	}
}

package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/script"
)

// stagedBuilds holds the builds that commands have sent ahead of an installation, because they do
// not fit into one message. The deployer checks their hashes, as for any saved build.
type stagedBuilds struct {
	memory int64 // bytes that the machine has beyond --memory; 0 if unknown

	mu   sync.Mutex // a leaf lock
	byID map[string]*stagedBuild
	size int64 // of all, once they are complete, in bytes
}

type stagedBuild struct {
	content []byte // its capacity is the size of the build
	expiry  *time.Timer
}

const (
	maxStaged = 2 * script.MaxBuild // bytes
	// keepStaged is how long the build of a command that has died takes memory. A command that is
	// slower than this fails, and changes nothing.
	keepStaged = 30 * time.Minute
)

func (h *triggerHandlers) stageBuild(_ context.Context, q admin.BuildPiece) (admin.None, error) {
	return admin.None{}, h.staged.add(q)
}

func (s *stagedBuilds) add(q admin.BuildPiece) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if q.Offset == 0 {
		if err := s.beginLocked(q); err != nil {
			return err
		}
	}
	b := s.byID[q.ID]
	if b == nil || q.Offset < 0 || q.Offset > len(b.content) {
		return errNotStaged
	}
	if q.Offset+len(q.Data) > cap(b.content) {
		return errDamagedBuild
	}

	b.content = append(b.content[:q.Offset], q.Data...)
	return nil
}

// beginLocked takes all the memory for a build, whose first piece states its size.
func (s *stagedBuilds) beginLocked(first admin.BuildPiece) error {
	head, _, _ := bytes.Cut(first.Data, []byte("\n"))
	b := script.ParseBuild(string(head) + "\n")
	if b == nil {
		return errDamagedBuild
	}
	if err := s.checkFits(b); err != nil {
		return err
	}

	s.takeLocked(first.ID)
	if s.size+b.Size() > s.limit() {
		return fs.Errorf("install", fs.KindNoSpace, "", "other builds are being installed; try again later")
	}

	if s.byID == nil {
		s.byID = make(map[string]*stagedBuild)
	}
	id := first.ID
	s.byID[id] = &stagedBuild{make([]byte, 0, b.Size()), time.AfterFunc(keepStaged, func() { s.take(id) })}
	s.size += b.Size()
	return nil
}

// limit returns the bytes that builds may take. The other half of the memory is for their
// executables.
func (s *stagedBuilds) limit() int64 { return min(cmp.Or(s.memory/2, maxStaged), maxStaged) }

// checkFits refuses a build that the node can never hold in memory.
func (s *stagedBuilds) checkFits(b *script.Build) error {
	if b.Size() <= s.limit() {
		return nil
	}
	return fs.Errorf("install", fs.KindTooBig, "", "the build has %d MiB, and the node has memory to install %d MiB; "+
		"build for one processor with --arch, or copy the function's folder into /triggers", b.Size()>>20, s.limit()>>20)
}

var errDamagedBuild = fs.Errorf("install", fs.KindInvalid, "", "the function's build is damaged; run the command again")

var errNotStaged = fs.Errorf("install", fs.KindNotFound, "",
	"the node does not have the function's build, perhaps because the leader has changed; run the command again")

// take removes a build, and returns it or nil.
func (s *stagedBuilds) take(id string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.takeLocked(id)
}

func (s *stagedBuilds) takeLocked(id string) []byte {
	b := s.byID[id]
	if b == nil {
		return nil
	}

	b.expiry.Stop()
	delete(s.byID, id)
	s.size -= int64(cap(b.content))
	return b.content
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

		if err := h.staged.checkFits(b); err != nil {
			return nil, err
		}
		content, err := h.deployer().StoredBuild(ctx, name, b)
		if errors.Is(err, deploy.ErrNoBuild) {
			return nil, errNotStaged
		}
		return content, err
	}
}

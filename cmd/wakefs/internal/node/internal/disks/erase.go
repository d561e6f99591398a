package disks

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// UUIDAt returns the UUID of the disk in the folder at an absolute path, or "" if there is none.
func (m *Manager) UUIDAt(path string) string {
	if !filepath.IsAbs(path) || m.host.CheckPath(filepath.Clean(path)) != nil {
		return ""
	}
	slots, err := datadir.Inspect("", []string{path}, nil)
	if err != nil {
		return ""
	}
	return slots[0].ID.UUID
}

// Erase overwrites and deletes what the node has stored on a disk that it has removed, and returns
// the disk's folder. That is at path, or else where the disk was last used. Errors: KindInvalid,
// after which nothing has changed; those of the disk, after which the call may be repeated.
func (m *Manager) Erase(ctx context.Context, s *fs.ServerInfo, path string) (string, error) {
	l, err := m.layout()
	if err != nil {
		return "", err
	}
	for _, folder := range append([]string{path}, l.Removed...) {
		if folder != "" && !filepath.IsAbs(folder) {
			folder = datadir.Abs(filepath.Join(m.host.Data, folder))
		}
		if m.UUIDAt(folder) == s.UUID {
			return folder, m.eraseAt(ctx, s, folder)
		}
	}
	return "", refusal(s.ID, "it is in no folder from which a disk was removed, so nothing was erased now. "+
		"Mount it and give its folder; if it has failed, only destroying it erases it")
}

// eraseAt does not take the turn, because it may take hours. The disk's lock keeps it from being
// added again meanwhile.
func (m *Manager) eraseAt(ctx context.Context, s *fs.ServerInfo, path string) error {
	dir, err := disk.OpenDir(path)
	if err != nil {
		return err
	}

	allowed := false
	err = segment.Shred(ctx, dir, func() error {
		err := m.checkUnneeded(ctx, s.ID)
		if err == nil {
			err = (&datadir.Slot{Path: path}).CheckPresent(s.UUID)
		}
		allowed = err == nil
		return err
	})
	if err != nil && allowed {
		err = fmt.Errorf("%s is erased only in part; repeat the command: %w", path, err)
	}
	return errors.Join(err, dir.Close())
}

// checkUnneeded returns an error unless a disk is removed, and all data is readable without it.
func (m *Manager) checkUnneeded(ctx context.Context, id fs.ServerID) error {
	cluster, err := m.currentMap(ctx)
	if err != nil {
		return err
	}
	s, err := m.own(&cluster, id)
	if err != nil {
		return err
	}

	need, err := m.host.Need(ctx, id, true)
	switch {
	case err != nil:
		return err
	case !s.Lost || m.Servers.Path(id) != "" || need.Stripes > 0:
		return refusal(id, "its removal has not ended, so nothing was erased; `wakefs disk list` shows the progress")
	case need.Unreadable > 0:
		return refusal(id, "%s of data cannot be read, and this disk may still have some of it, so nothing was erased; "+
			"see `wakefs status`", humanize.IBytes(need.Unreadable))
	}
	return nil
}

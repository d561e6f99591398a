package offsite

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/nodefile"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/meta"
)

// RestoreOptions say what to restore, and how.
type RestoreOptions struct {
	Point  string // a name or a number; empty for the newest
	Nodes  int    // the refill waits until so many nodes have joined
	Browse bool   // refill nothing, keep all history, and disable all functions
}

const (
	// downloadDir is in the data directory. While it exists, all else there is from a restore.
	downloadDir = "offsite.download"
	trustFile   = "trust.json"
)

// Restore creates a new file system from a point, in a data directory that has had none. slots are
// the disks that it is to use.
func (r *Reader) Restore(ctx context.Context, data string, slots []datadir.Slot, o RestoreOptions) (admin.OffsitePoint, error) {
	var none admin.OffsitePoint
	info, err := r.find(ctx, o.Point)
	if err != nil {
		return none, err
	}
	dir, err := disk.MakeDir(data)
	if err != nil {
		return none, err
	}
	defer dir.Close() // everything is synced already
	lock, err := datadir.Lock(dir, data)
	if err != nil {
		return none, err
	}
	defer lock.Close()
	if err := prepare(dir, data, slots); err != nil {
		return none, err
	}
	p, err := r.download(ctx, info, dir, downloadDir)
	if fs.KindOf(err) == fs.KindCorrupt {
		err = fmt.Errorf("point %s cannot be restored: %w; choose another with --point", info.Name(), err)
	}
	if err == nil {
		err = r.install(dir, data, slots, info, p, o)
	}
	if err != nil && !meta.Exists(datadir.MetaDir(data)) {
		return none, errors.Join(err, removeUnfinished(dir))
	}
	return describe(info, p), errors.Join(err, disk.RemoveAll(dir, downloadDir), dir.SyncDir("."))
}

// prepare refuses a data directory or disks that a node has used. With its keys, the new file
// system could reach the old one.
func prepare(dir disk.FS, data string, slots []datadir.Slot) error {
	exists := func(name string) bool {
		_, err := dir.Stat(name)
		return err == nil
	}
	interrupted := exists(downloadDir)
	if meta.Exists(datadir.MetaDir(data)) || !interrupted && (exists(trustFile) || exists(nodefile.Name)) {
		return fmt.Errorf("%s is the data directory of a file system; give an empty one with --data", data)
	}
	for _, s := range slots {
		if !s.ID.Blank() {
			return fmt.Errorf("the disk %s has data of a file system; give empty disks", s.Path)
		}
	}
	if err := datadir.CheckFolders(&datadir.Layout{}, slots); err != nil {
		return err
	}
	return errors.Join(removeUnfinished(dir), dir.MkdirAll(downloadDir), dir.SyncDir("."))
}

// CheckNoRestore refuses to create a file system in a data directory in which a restore has begun.
func CheckNoRestore(data string) error {
	dir, err := disk.OpenDir(filepath.Join(data, downloadDir))
	if err != nil {
		return nil // whatever else is wrong with the directory is reported when it is opened
	}
	defer dir.Close() // nothing was written
	return fmt.Errorf("`wakefs restore --offsite` has not finished in %s: run it again, "+
		"or for a new file system, give another --data", data)
}

func removeUnfinished(dir disk.FS) error {
	for _, name := range []string{trustFile, nodefile.Name, downloadDir} {
		if err := disk.RemoveAll(dir, name); err != nil {
			return err
		}
	}
	return nil
}

// install gives the downloaded metadata an identity. The metadata directory appears last.
func (r *Reader) install(
	dir disk.FS, data string, slots []datadir.Slot, info repo.PointInfo, p *repo.Point, o RestoreOptions,
) error {
	startPhase(r.progress, "installing metadata", 0)
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	layout := datadir.Layout{Header: nodefile.Header{Version: nodefile.Version, System: fs.SystemID(hex.EncodeToString(id[:])), Node: trust.NewID()}}
	layout.Rewound = true
	for _, s := range slots {
		layout.Disks = append(layout.Disks, s.Folder)
	}
	sessionKey, err := datadir.RenewSessionKey(dir)
	if err != nil {
		return err
	}
	authority, err := trust.Open(dir, layout.Node, sessionKey, time.Now)
	if err != nil {
		return err
	}
	notes, err := r.restoredNotes(authority, info, p, o)
	if err != nil {
		return err
	}
	if err := layout.Save(dir); err != nil {
		return err
	}
	return meta.Adopt(datadir.MetaDir(data), dir, downloadDir, &meta.Adoption{
		System: layout.System, Time: time.Now().UnixNano(), Late: p.Late, Notes: notes, DisableTriggers: o.Browse,
	})
}

// restoredNotes returns the point's secrets for a new authority, and this package's own notes.
func (r *Reader) restoredNotes(
	authority *trust.Authority, info repo.PointInfo, p *repo.Point, o RestoreOptions,
) (notes map[string][]byte, err error) {
	s, err := settingsIn(info, p)
	if err != nil {
		return nil, err
	}
	s.Recovery, s.ReadOnly, s.Browse, s.Nodes = r.recovery, true, o.Browse, o.Nodes
	if p.Secrets[settingsNote], err = json.Marshal(s); err != nil {
		return nil, err
	}
	notes = map[string][]byte{unusedNote: nil}
	if o.Browse {
		notes[meta.FrozenHistoryNote] = []byte("browsing")
	}
	for name, plain := range p.Secrets {
		if notes[name], err = authority.Seal(name, plain); err != nil {
			return nil, err
		}
	}
	j := journal{Copy: copyID(&r.recovery), Schedule: s.schedule, Point: info.Name(), Taken: info.Taken, Base: identify(info, p)}
	notes[journalNote], err = json.Marshal(j)
	return notes, err
}

// settingsIn returns the settings with which a point was made.
func settingsIn(info repo.PointInfo, p *repo.Point) (s settings, err error) {
	if err := json.Unmarshal(p.Secrets[settingsNote], &s); err != nil {
		return s, fmt.Errorf("the settings in point %s: %w", info.Name(), err)
	}
	return s, nil
}

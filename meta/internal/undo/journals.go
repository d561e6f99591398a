package undo

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// SQLite ends a transaction by deleting or emptying its journal, and applies any journal that it
// finds beside a database. One that comes back alone would so destroy all that was committed since.
// A journal comes back only if it was deleted along with its database, or if the request names it.

var journalSuffixes = []string{"-journal", "-wal", "-shm"}

// deletion is how a selected record has deleted a file.
type deletion struct {
	num   fs.TxNum
	actor uint64
	mtime int64 // of the file then
}

// outdatedJournal returns the database of a record's file, if that may be an outdated journal.
func (u *run) outdatedJournal(h *state.Hold) (database string, err error) {
	if h.Kind != state.RemovalRecord || len(h.Files) != 1 {
		return "", nil
	}
	file := &h.Files[0]
	if file.Type != fs.ModeRegular || file.Path == u.q.Path {
		return "", nil
	}
	for _, suffix := range journalSuffixes {
		if name, found := strings.CutSuffix(file.Path, suffix); found {
			database = name
		}
	}
	if database == "" {
		return "", nil
	}
	d, deleted, err := u.deletionOf(database)
	if err != nil {
		return "", err
	}
	if deleted {
		// A rollback journal that SQLite itself has deleted would take back the last commit.
		mayRollBack := strings.HasSuffix(file.Path, "-journal") && d.actor != h.Actor && h.Num < d.num
		if mayRollBack || d.mtime > h.Time {
			return database, nil
		}
		return "", nil
	}
	a, err := state.Resolve(u.r, database)
	if unlessMissing(err) != nil {
		return "", err
	}
	if err == nil && a.IsRegular() {
		return database, nil
	}
	// The database may have been moved. A file that its own creator has deleted is still suspect.
	creator, err := state.Creator(u.r, file.Before)
	if err != nil || h.Actor == 0 || creator != h.Actor {
		return "", unlessMissing(err)
	}
	return database, nil
}

func (u *run) deletionOf(path string) (_ deletion, deleted bool, err error) {
	if err := u.findDeletions(); err != nil {
		return deletion{}, false, err
	}
	value, deleted, err := u.index.Get(pathKey(path))
	d := fs.Decoder{B: value}
	return deletion{fs.TxNum(d.Uint()), d.Uint(), d.Int()}, deleted, err
}

// findDeletions indexes the newest deletion of each regular file that the run takes back.
func (u *run) findDeletions() error {
	if u.hasDeletions {
		return nil
	}
	u.hasDeletions = true
	for _, num := range slices.Backward(u.todo) {
		h, err := state.GetHold(u.r, num)
		if err != nil {
			return err
		}
		for i := range h.Files {
			f := &h.Files[i]
			if f.Exists || f.Type != fs.ModeRegular {
				continue
			}
			before, err := state.GetAttr(u.r, f.Before)
			if unlessMissing(err) != nil {
				return err
			}
			u.index.Set(pathKey(f.Path), fs.AppendInt(fs.AppendUint(fs.AppendUint(nil, h.Num), h.Actor), before.Mtime))
		}
	}
	return nil
}

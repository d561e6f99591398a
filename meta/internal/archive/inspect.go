package archive

import (
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// readBatch is how many records are read from a restored store at a time.
const readBatch = 1024

// RestoredServers returns the chunk servers that are registered in a restored directory, which no
// node has opened yet.
func RestoredServers(dir string) (list []fs.ServerInfo, err error) {
	err = readRestored(dir, func(r kv.Reader) (err error) {
		list, err = state.Servers(r)
		return err
	})
	return list, err
}

// RestoredFilesOn calls f with the path of each file in a restored directory that has data in a
// stripe for which lost returns true. No node may have the directory open.
func RestoredFilesOn(dir string, lost func(fs.Stripe, fs.PG) bool, f func(path string)) error {
	return readRestored(dir, func(r kv.Reader) error {
		gone, err := pickStripes(r, lost)
		if err != nil || len(gone) == 0 {
			return err
		}
		return PathsOn(r, gone, f)
	})
}

// PathsOn calls f with the path of each file that has data in one of some stripes.
func PathsOn(r kv.Reader, stripes map[fs.StripeID]bool, f func(path string)) error {
	last := fs.Ino(0)
	for from := (fs.Spot{}); ; {
		files, next, err := state.FilesOn(r, func(id fs.StripeID) bool { return stripes[id] }, from, readBatch)
		if err != nil {
			return err
		}
		for _, ino := range files {
			path, err := state.Path(r, ino)
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return err
			}
			if path != "" && ino != last {
				f(path)
			}
			last = ino
		}
		from = next
		if from == (fs.Spot{}) {
			return nil
		}
	}
}

// pickStripes returns the live stripes for which pick returns true.
func pickStripes(r kv.Reader, pick func(fs.Stripe, fs.PG) bool) (map[fs.StripeID]bool, error) {
	list, err := state.PGs(r)
	if err != nil {
		return nil, err
	}
	pgs, picked := map[fs.PGID]fs.PG{}, map[fs.StripeID]bool{}
	for _, pg := range list {
		pgs[pg.ID] = pg
	}
	err = eachStripe(r, func(s fs.Stripe) {
		if s.Live > 0 && pick(s, pgs[s.PG]) {
			picked[s.ID] = true
		}
	})
	return picked, err
}

func eachStripe(r kv.Reader, f func(fs.Stripe)) error {
	for after := fs.StripeID(0); ; {
		stripes, err := state.Stripes(r, fs.AllStripes, after, readBatch)
		if err != nil || len(stripes) == 0 {
			return err
		}
		for _, s := range stripes {
			after = s.ID
			f(s)
		}
	}
}

// readRestored unpacks the raft snapshot of a restored directory temporarily, and calls read with
// it.
func readRestored(dir string, read func(kv.Reader) error) (err error) {
	const look = "look"
	root, err := disk.OpenDir(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk.RemoveAll(root, look), root.Close()) }()
	snaps, err := raftsnap.NewStore(root, "snapshots")
	if err != nil {
		return err
	}
	records, err := snaps.Records()
	if err != nil {
		return err
	}
	if len(records) == 0 {
		return fs.Errorf("inspect metadata", fs.KindCorrupt, dir, "there is no snapshot")
	}
	_, stream, err := snaps.Open(records[0].ID)
	if err != nil {
		return err
	}
	_, err = raftsnap.ReadStream(stream, root, look)
	if err = errors.Join(err, stream.Close()); err != nil {
		return err
	}
	store, err := kv.OpenPebble(look, kv.Options{FS: pebblefs.New(root), Rising: state.Rising})
	if err != nil {
		return err
	}
	return errors.Join(read(store), store.Close())
}

// RestoredStripes returns the stripes that a restored directory knows, including the dead ones. No
// node may have the directory open.
func RestoredStripes(dir string) (known map[fs.StripeID]bool, err error) {
	known = map[fs.StripeID]bool{}
	err = readRestored(dir, func(r kv.Reader) error {
		return eachStripe(r, func(s fs.Stripe) { known[s.ID] = true })
	})
	return known, err
}

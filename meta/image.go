package meta

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
	"github.com/wakefs/wakefs/meta/internal/archive"
	"github.com/wakefs/wakefs/meta/internal/history"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Image reads the files of a Cut, on any machine.
type Image struct{ store *kv.Pebble }

func imageOptions(d disk.FS) kv.Options {
	return kv.Options{FS: pebblefs.New(d), Apart: state.Apart, BlockCache: 2 << 20, MemTable: 256 << 10, Values: -1}
}

// OpenImage opens the files in a directory, and changes none. The caller must close the Image.
func OpenImage(d disk.FS, dir string) (*Image, error) {
	o := imageOptions(d)
	o.ReadOnly = true
	store, err := kv.OpenPebble(dir, o)
	if err != nil {
		return nil, err
	}
	return &Image{store}, nil
}

// Close closes the files.
func (m *Image) Close() error { return m.store.Close() }

// Inodes returns the number of files and directories.
func (m *Image) Inodes() (uint64, error) {
	c, err := state.GetCounters(m.store)
	return c.Inodes, err
}

// Notes returns all notes by name.
func (m *Image) Notes() (map[string][]byte, error) { return state.Notes(m.store) }

// EachLiveStripe calls f with the live stripes in order, until f fails.
func (m *Image) EachLiveStripe(ctx context.Context, f func(*fs.Stripe) error) error {
	return eachLiveStripe(ctx, f, func(after fs.StripeID) ([]fs.Stripe, error) {
		return state.Stripes(m.store, fs.AllStripes, after, listBatch)
	})
}

// Check describes the first violations of the state's invariants. Corrupt tables are one.
func (m *Image) Check() ([]string, error) {
	problems, err := state.Check(m.store)
	if kv.Damaged(err) {
		return append(problems, err.Error()), nil
	}
	return problems, err
}

// PathsOn calls f with the path of each file that has data in one of some stripes.
func (m *Image) PathsOn(stripes map[fs.StripeID]bool, f func(path string)) error {
	return archive.PathsOn(m.store, stripes, f)
}

// FrozenHistoryNote is the name of a note. While it is set, history neither expires nor is evicted,
// and no automatic snapshot is taken.
const FrozenHistoryNote = history.FrozenNote

// Adoption says what the files of a Cut need to become a file system of their own.
type Adoption = state.Adoption

// Adopt creates the metadata directory to, for a new file system without disks, from the files of
// a Cut in dir. It changes those files. Errors: KindExists.
func Adopt(to string, d disk.FS, dir string, a *Adoption) error {
	store, err := kv.OpenPebble(dir, imageOptions(d))
	if err != nil {
		return err
	}
	c := archive.Checkpoint{Disk: d, Dir: dir}
	c.Applied, err = storedIndex(store)
	batch := store.NewBatch()
	if err == nil {
		err = state.Adopt(batch, a)
	}
	if err == nil {
		err = store.Commit(batch)
	}
	if err = errors.Join(err, store.Close()); err != nil {
		return err
	}
	return c.Install(to)
}

package archive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
)

// Found is a copy of the metadata on one or more data disks.
type Found struct {
	Copy
	Where []int // the disks that have it, as indexes into the argument of FindCopies

	records []copyRecord // one per disk
	disks   []disk.FS
}

// Dir returns the directory of the copy on the disk Where[i], and whether it was set aside there.
func (f *Found) Dir(i int) (dir string, aside bool) {
	return f.records[i].dir, f.records[i].isAside()
}

// oldest returns the copy's record with the earliest place. A disk that was absent has not set the
// copy aside.
func (f *Found) oldest() copyRecord { return slices.MaxFunc(f.records, newestFirst) }

// FindCopies returns the copies on some data disks, newest first.
func FindCopies(disks []disk.FS) ([]Found, error) {
	var out []Found
	for i, d := range disks {
		records, err := copyRecords(d, true)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			j := slices.IndexFunc(out, func(f Found) bool { return f.Copy == r.Copy })
			if j < 0 {
				j = len(out)
				out = append(out, Found{Copy: r.Copy})
			}
			f := &out[j]
			f.Where, f.records, f.disks = append(f.Where, i), append(f.records, r), append(f.disks, d)
		}
	}
	slices.SortStableFunc(out, func(a, b Found) int { return newestFirst(a.oldest(), b.oldest()) })
	return out, nil
}

// Restore creates a metadata directory from the copy. A file that is corrupt on one disk is read
// from another. Errors: KindExists, KindCorrupt (a file is corrupt on every disk).
func (f *Found) Restore(dir string) error {
	return install(dir, &f.records[0], func(w io.Writer) error {
		files := make([]raftsnap.File, 0, len(f.records[0].Files))
		for i := range f.records[0].Files {
			e, err := f.findIntact(&f.records[0].Files[i])
			if err != nil {
				return err
			}
			files = append(files, e)
		}
		return raftsnap.WriteStream(w, files, f.Applied, max(f.records[0].Version, raftsnap.Oldest))
	})
}

// findIntact finds a disk on which a file matches its checksum.
func (f *Found) findIntact(file *copiedFile) (raftsnap.File, error) {
	for i, d := range f.disks {
		name := path.Join(f.records[i].dir, file.Name)
		sum := crc32.New(castagnoli)
		if err := raftsnap.CopyFileTo(sum, d, name, file.Size); err == nil && sum.Sum32() == file.CRC {
			return raftsnap.File{Name: file.Name, Size: file.Size, Disk: d, Path: name}, nil
		}
	}
	return raftsnap.File{}, fs.Errorf("restore metadata", fs.KindCorrupt, file.Name,
		"the copy of %v is corrupt on every disk", f.Taken)
}

// Install creates a metadata directory from the checkpoint. Errors: KindExists.
func (c *Checkpoint) Install(dir string) error {
	files, _, err := raftsnap.ListFiles(c.Disk, c.Dir)
	if err != nil {
		return err
	}
	return install(dir, &copyRecord{Version: raftsnap.Newest, Copy: c.Copy}, func(w io.Writer) error {
		return raftsnap.WriteStream(w, files, c.Applied, raftsnap.Newest)
	})
}

// install atomically creates a metadata directory that holds only a raft snapshot, whose content
// stream writes. A node that opens the directory restores its store from that snapshot.
func install(dir string, c *copyRecord, stream func(io.Writer) error) error {
	parent, err := disk.MakeDir(filepath.Dir(dir))
	if err != nil {
		return err
	}
	defer parent.Close() // what was written is synced
	name := filepath.Base(dir)
	tmp := name + ".restoring"
	if _, err := parent.Stat(name); fs.KindOf(err) != fs.KindNotFound || err == nil {
		if err == nil {
			err = fs.Errorf("restore metadata", fs.KindExists, dir, "the directory already exists; move it away first")
		}
		return err
	}
	if err := disk.RemoveAll(parent, tmp); err != nil {
		return err
	}
	if err := installIn(parent, tmp, c, stream); err != nil {
		return errors.Join(err, disk.RemoveAll(parent, tmp))
	}
	if err := parent.Rename(tmp, name); err != nil {
		return err
	}
	return parent.SyncDir(".")
}

func installIn(parent disk.FS, tmp string, c *copyRecord, stream func(io.Writer) error) error {
	if err := parent.MkdirAll(tmp); err != nil {
		return err
	}
	snaps, err := raftsnap.NewStore(parent, path.Join(tmp, "snapshots"))
	if err != nil {
		return err
	}
	conf := raft.Configuration{Servers: []raft.Server{{ID: datadir.DefaultName, Address: datadir.DefaultName}}}
	// Terms restart at 1, which is safe because nothing else in the directory has a term.
	sink, err := snaps.Create(raft.SnapshotVersionMax, c.Applied, 1, conf, 1, nil)
	if err != nil {
		return err
	}
	sum := &trailingSum{w: sink}
	err = stream(sum)
	if err == nil {
		err = sum.check()
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	format := datadir.NewestFormat
	if c.Version < raftsnap.Newest {
		format = datadir.OldFormat // so that the node checks for room to raise it
	}
	return disk.WriteFile(parent, path.Join(tmp, "FORMAT"), fmt.Appendln(nil, format))
}

// trailingSum forwards a stream, and compares its last four bytes with the checksum of the rest.
type trailingSum struct {
	w    io.Writer
	sum  uint32
	tail []byte // the last bytes, at most four, which are not in sum yet
}

func (t *trailingSum) Write(b []byte) (int, error) {
	n, err := t.w.Write(b)
	t.tail = append(t.tail, b[:n]...)
	if body := len(t.tail) - 4; body > 0 {
		t.sum = crc32.Update(t.sum, castagnoli, t.tail[:body])
		t.tail = append(t.tail[:0], t.tail[body:]...)
	}
	return n, err
}

func (t *trailingSum) check() error {
	if len(t.tail) < 4 || binary.BigEndian.Uint32(t.tail) != t.sum {
		return fs.Errorf("restore metadata", fs.KindCorrupt, "", "the backup is corrupt or truncated: checksum mismatch")
	}
	return nil
}

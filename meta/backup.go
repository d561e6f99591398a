package meta

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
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
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// A backup is a line of JSON, which says what it is (copyRecord), and the state store as a stream, see stream.go.

// Backup writes the metadata as it is now. It is never whole in memory.
func (n *Node) Backup(ctx context.Context, w io.Writer) error {
	return n.withCheckpoint(func(dir string, c Copy) error {
		files, _, err := raftsnap.ListFiles(n.dir.FS, dir)
		if err != nil {
			return err
		}
		return writeBackup(contextWriter{ctx, w}, c, files)
	})
}

func writeBackup(w io.Writer, c Copy, files []raftsnap.File) error {
	b, err := json.Marshal(copyRecord{Format: copyFormat, Version: copyVersion, Copy: c})
	if err != nil {
		return err
	}
	if _, err := w.Write(append(b, '\n')); err != nil {
		return err
	}
	return raftsnap.WriteStream(w, files, c.Applied)
}

type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (c contextWriter) Write(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(b)
}

// Found is a copy of the metadata that lies on data disks.
type Found struct {
	Copy
	Where []int // the disks that have it, by their places in the list that was searched

	records []copyRecord // of each
	disks   []disk.FS
}

// FindCopies looks for copies on disks, the newest first.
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
	slices.SortStableFunc(out, func(a, b Found) int { return b.Taken.Compare(a.Taken) })
	return out, nil
}

// Restore makes a metadata directory of a copy. A file that is damaged on one disk is taken from another. KindExists if the
// directory is there, KindCorrupt if a file is whole on none.
func (f *Found) Restore(dir string) error {
	return install(dir, f.Copy, func(w io.Writer) error {
		files := make([]raftsnap.File, 0, len(f.records[0].Files))
		for i := range f.records[0].Files {
			e, err := f.findIntact(&f.records[0].Files[i])
			if err != nil {
				return err
			}
			files = append(files, e)
		}
		return raftsnap.WriteStream(w, files, f.Applied)
	})
}

// findIntact finds a disk on which a file has its checksum.
func (f *Found) findIntact(file *copiedFile) (raftsnap.File, error) {
	for i, d := range f.disks {
		name := path.Join(f.records[i].dir, file.Name)
		sum := crc32.New(castagnoli)
		if err := raftsnap.CopyFileTo(sum, d, name, file.Size); err == nil && sum.Sum32() == file.CRC {
			return raftsnap.File{Name: file.Name, Size: file.Size, Disk: d, Path: name}, nil
		}
	}
	return raftsnap.File{}, fs.Errorf("restore metadata", fs.KindCorrupt, file.Name, "the copy of %v is damaged on every disk", f.Taken)
}

// RestoreBackup makes a metadata directory of what Backup wrote. KindExists if it is there, KindCorrupt.
func RestoreBackup(dir string, r io.Reader) (Copy, error) {
	var rec copyRecord
	b := bufio.NewReaderSize(r, 1<<20)
	line, err := b.ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(line, &rec)
	}
	if err != nil || rec.Format != copyFormat {
		return Copy{}, fs.Errorf("restore metadata", fs.KindCorrupt, "", "this is no backup of a wakefs's metadata")
	}
	if err := rec.check(); err != nil {
		return Copy{}, err
	}
	return rec.Copy, install(dir, rec.Copy, func(w io.Writer) error {
		_, err := io.Copy(w, b)
		return err
	})
}

// install makes a metadata directory in which there is nothing but a snapshot for raft, of what stream writes. The node that opens it
// unpacks that and goes on from there.
func install(dir string, c Copy, stream func(io.Writer) error) error {
	parent, err := disk.MakeReal(filepath.Dir(dir))
	if err != nil {
		return err
	}
	defer parent.Close() //nolint:errcheck // what was written is synced
	name := filepath.Base(dir)
	tmp := name + ".restoring"
	if _, err := parent.Stat(name); fs.KindOf(err) != fs.KindNotFound || err == nil {
		if err == nil {
			err = fs.Errorf("restore metadata", fs.KindExists, dir, "there is metadata already: move it away first")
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

func installIn(parent disk.FS, tmp string, c Copy, stream func(io.Writer) error) error {
	if err := parent.MkdirAll(tmp); err != nil {
		return err
	}
	snaps, err := raftsnap.NewStore(parent, path.Join(tmp, "snapshots"))
	if err != nil {
		return err
	}
	o := Options{}.withDefaults()
	conf := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(o.Name), Address: raft.ServerAddress(o.Addr)}}}
	// Terms begin anew, with the first one: the snapshot is the only thing there that has one.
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
	return disk.WriteFile(parent, path.Join(tmp, "FORMAT"), fmt.Appendln(nil, datadir.SingleNodeFormat))
}

// RestoredServers returns the chunk servers that metadata knows which was restored to a directory and not opened yet.
func RestoredServers(dir string) (list []fs.ServerInfo, err error) {
	err = readRestored(dir, func(r kv.Reader) (err error) {
		list, err = state.Servers(r)
		return err
	})
	return list, err
}

// RestoredFilesOn calls f with the path of each file of a restored directory that has data in a
// stripe of which lost is true. Nothing has that directory open.
func RestoredFilesOn(dir string, lost func(fs.Stripe, fs.PG) bool, f func(path string)) error {
	return readRestored(dir, func(r kv.Reader) error {
		gone, err := pickStripes(r, lost)
		if err != nil || len(gone) == 0 {
			return err
		}
		last := fs.Ino(0)
		for from := (fs.Spot{}); ; {
			files, next, err := state.FilesOn(r, func(id fs.StripeID) bool { return gone[id] }, from, listBatch)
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
			if from = next; from == (fs.Spot{}) {
				return nil
			}
		}
	})
}

// pickStripes returns the live stripes of which pick is true.
func pickStripes(r kv.Reader, pick func(fs.Stripe, fs.PG) bool) (map[fs.StripeID]bool, error) {
	list, err := state.PGs(r)
	if err != nil {
		return nil, err
	}
	pgs, picked := map[fs.PGID]fs.PG{}, map[fs.StripeID]bool{}
	for _, pg := range list {
		pgs[pg.ID] = pg
	}
	for after := fs.StripeID(0); ; {
		stripes, err := state.Stripes(r, fs.AllStripes, after, listBatch)
		if err != nil || len(stripes) == 0 {
			return picked, err
		}
		for _, s := range stripes {
			if after = s.ID; s.Live > 0 && pick(s, pgs[s.PG]) {
				picked[s.ID] = true
			}
		}
	}
}

// readRestored calls read with the state in a restored directory.
func readRestored(dir string, read func(kv.Reader) error) (err error) {
	const look = "look"
	real, err := disk.OpenReal(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk.RemoveAll(real, look), real.Close()) }()
	snaps, err := raftsnap.NewStore(real, "snapshots")
	if err != nil {
		return err
	}
	records, err := snaps.Records()
	if err != nil {
		return err
	}
	if len(records) == 0 {
		return fs.Errorf("look into metadata", fs.KindCorrupt, dir, "there is no snapshot")
	}
	_, stream, err := snaps.Open(records[0].ID)
	if err != nil {
		return err
	}
	_, err = raftsnap.ReadStream(stream, real, look)
	if err = errors.Join(err, stream.Close()); err != nil {
		return err
	}
	store, err := kv.OpenPebble(filepath.Join(real.Dir(), look), kv.Options{Rising: state.Rising})
	if err != nil {
		return err
	}
	return errors.Join(read(store), store.Close())
}

// trailingSum passes a stream on and compares its last four bytes with the checksum of all before.
type trailingSum struct {
	w    io.Writer
	sum  uint32
	tail []byte // not in sum yet: four bytes at most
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
		return fs.Errorf("restore metadata", fs.KindCorrupt, "", "the backup is damaged or cut off: its checksum differs")
	}
	return nil
}

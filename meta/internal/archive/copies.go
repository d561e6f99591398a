package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
)

const (
	copiesDir     = "metadata" // chunks/segment reserves this name
	copyFile      = "copy.json"
	positionFile  = copiesDir + "/position.json"
	aheadSuffix   = ".ahead"
	copyFormat    = "wakefs metadata"
	keepCopies    = 3
	maxCopyRecord = 64 << 20 // bytes of copy.json, enough for about 500,000 tables
)

// Copy describes a copy of the metadata.
type Copy struct {
	System  fs.SystemID `json:"system"`
	Applied uint64      `json:"applied"` // raft index
	Taken   time.Time   `json:"taken"`
	Inodes  uint64      `json:"inodes"`
}

// copyRecord is the content of copy.json. Without Files, it is the first line of a backup.
type copyRecord struct {
	Format  string           `json:"format"`
	Version raftsnap.Version `json:"version"`
	Copy
	Files []copiedFile `json:"files,omitempty"`

	dir   string   // the copy's directory on its disk
	place []uint64 // see order.go
}

type copiedFile struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	CRC  uint32 `json:"crc32c"`
}

func (r *copyRecord) check() error {
	if r.Format != copyFormat {
		return errors.New("not a copy of wakefs metadata")
	}
	if r.Version > raftsnap.Newest {
		return fs.Errorf("read copy", fs.KindUnsupported, "",
			"the copy has format %d, this version reads up to %d: use a newer wakefs", r.Version, raftsnap.Newest)
	}
	return nil
}

// Checkpoint is a directory with the files of a state store, which do not change while it is used.
type Checkpoint struct {
	Copy
	Disk disk.FS
	Dir  string // on Disk
}

// Save copies the checkpoint to a data disk, at up to rate bytes per second (0 is unlimited), and
// prunes old copies. It returns KindNoSpace if the copy would leave too little space for files.
func (c *Checkpoint) Save(ctx context.Context, to disk.FS, rate int64) error {
	s := copier{ctx: ctx, from: c.Disk, dir: c.Dir, to: to, rate: rate}
	return s.save(c.Copy)
}

// copier copies a checkpoint to one disk.
type copier struct {
	ctx  context.Context
	from disk.FS
	dir  string
	to   disk.FS
	rate int64
	buf  []byte
}

func (s *copier) save(c Copy) error {
	files, _, err := raftsnap.ListFiles(s.from, s.dir)
	if err != nil {
		return err
	}
	if err := s.to.MkdirAll(copiesDir); err != nil {
		return err
	}
	// Copies of abandoned metadata would outrank this one.
	if _, err := setAside(s.to, c.Applied, max(c.Applied, 1)-1); err != nil {
		return err
	}
	old, err := copyRecords(s.to, false)
	if err != nil {
		return err
	}
	have := make(map[string]int) // file name → index in old of a copy that has the file
	need := int64(1 << 20)
	for _, f := range files {
		if i := slices.IndexFunc(old, func(r copyRecord) bool { return r.has(f) }); i >= 0 && c.Applied >= old[i].Applied {
			have[f.Name] = i
		} else {
			need += f.Size
		}
	}
	if err := s.makeRoom(need, old); err != nil {
		return err
	}
	name := path.Join(copiesDir, fmt.Sprintf("%020d", c.Applied))
	if err := disk.RemoveAll(s.to, name+".tmp"); err != nil {
		return err
	}
	if err := s.to.MkdirAll(name + ".tmp"); err != nil {
		return err
	}
	r := copyRecord{Format: copyFormat, Version: raftsnap.Newest, Copy: c}
	for _, f := range files {
		to := path.Join(name+".tmp", f.Name)
		got := copiedFile{Name: f.Name, Size: f.Size}
		if i, ok := have[f.Name]; ok && s.to.Link(path.Join(old[i].dir, f.Name), to) == nil {
			got.CRC = old[i].file(f.Name).CRC
		} else if got.CRC, err = s.copy(path.Join(s.dir, f.Name), to, f.Size); err != nil {
			return errors.Join(err, disk.RemoveAll(s.to, name+".tmp"))
		}
		r.Files = append(r.Files, got)
	}
	b, err := json.Marshal(&r)
	if err != nil {
		return err
	}
	if err := disk.WriteFile(s.to, path.Join(name+".tmp", copyFile), b); err != nil {
		return err
	}
	if err := disk.RemoveAll(s.to, name); err != nil { // an earlier copy of the same state
		return err
	}
	if err := s.to.Rename(name+".tmp", name); err != nil {
		return err
	}
	if err := s.to.SyncDir(copiesDir); err != nil {
		return err
	}
	return pruneCopies(s.to, keepCopies)
}

// makeRoom checks that a new copy leaves 5 % of the disk free, and prunes older copies if it must.
func (s *copier) makeRoom(need int64, old []copyRecord) error {
	for _, keep := range []int{len(old), 1} {
		if err := pruneCopies(s.to, keep); err != nil {
			return err
		}
		sp, err := s.to.Space()
		if err != nil {
			return err
		}
		if uint64(need)+sp.Total/20 <= sp.Free {
			return nil
		}
	}
	return fs.Errorf("copy metadata", fs.KindNoSpace, "",
		"a copy of %d MiB would leave too little free space on the disk", need>>20)
}

// has reports whether the copy already contains f. Only tables count, because they are immutable.
func (r *copyRecord) has(f raftsnap.File) bool {
	x := r.file(f.Name)
	return x != nil && x.Size == f.Size && (strings.HasSuffix(f.Name, ".sst") || strings.HasSuffix(f.Name, ".blob"))
}

func (r *copyRecord) file(name string) *copiedFile {
	i, ok := slices.BinarySearchFunc(r.Files, name,
		func(f copiedFile, name string) int { return strings.Compare(f.Name, name) })
	if !ok {
		return nil
	}
	return &r.Files[i]
}

// copy copies a file durably, within the rate limit, and returns its checksum.
func (s *copier) copy(from, to string, size int64) (crc uint32, err error) {
	src, err := disk.Open(s.from, from)
	if err != nil {
		return 0, err
	}
	defer src.Close()
	dst, err := disk.NewFile(s.to, to)
	if err != nil {
		return 0, err
	}
	if s.buf == nil {
		s.buf = make([]byte, 1<<20)
	}
	for off := int64(0); off < size && err == nil; {
		b := s.buf[:min(size-off, int64(len(s.buf)))]
		if _, err = src.ReadAt(b, off); err == nil || err == io.EOF {
			_, err = dst.WriteAt(b, off)
		}
		crc = crc32.Update(crc, castagnoli, b)
		off += int64(len(b))
		if err == nil {
			err = s.throttle(len(b))
		}
	}
	if err == nil {
		err = dst.Sync()
	}
	return crc, errors.Join(err, dst.Close())
}

func (s *copier) throttle(n int) error {
	if s.rate <= 0 {
		return s.ctx.Err()
	}
	return fs.Sleep(s.ctx, time.Duration(int64(n)*int64(time.Second)/s.rate))
}

// copyRecords returns the records of the copies on a disk, newest first. With aside, it includes
// those that were set aside. It skips a copy whose record is unreadable.
func copyRecords(d disk.FS, aside bool) ([]copyRecord, error) {
	list, err := d.ReadDir(copiesDir)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var out []copyRecord
	for _, e := range list {
		if !e.Dir || strings.HasSuffix(e.Name, ".tmp") || strings.HasSuffix(e.Name, aheadSuffix) && !aside {
			continue
		}
		r := copyRecord{dir: path.Join(copiesDir, e.Name)}
		b, err := disk.ReadFile(d, path.Join(r.dir, copyFile), maxCopyRecord)
		if err == nil && json.Unmarshal(b, &r) == nil && r.check() == nil {
			out = append(out, r)
		}
	}
	readPlaces(d, out)
	slices.SortStableFunc(out, newestFirst)
	return out, nil
}

// pruneCopies removes incomplete copies, and all complete ones but the newest keep.
func pruneCopies(d disk.FS, keep int) error {
	records, err := copyRecords(d, true)
	if err != nil {
		return err
	}
	stay := make(map[string]bool)
	left := map[bool]int{false: keep, true: 1} // keep one copy that was set aside
	for _, r := range records {
		aside := r.isAside()
		if left[aside] > 0 {
			left[aside]--
			stay[r.dir] = true
		}
	}
	list, err := d.ReadDir(copiesDir)
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return err
	}
	for _, e := range list {
		if name := path.Join(copiesDir, e.Name); e.Dir && !stay[name] {
			if err := disk.RemoveAll(d, name); err != nil {
				return err
			}
		}
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

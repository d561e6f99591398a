package meta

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

// Copies of the metadata lie on the data disks, for the day on which its own disk is lost:
//
//	metadata/position.json     how far the metadata was when it was last seen to live, about a minute ago at most
//	metadata/APPLIED/          a copy, named by its applied index in 20 digits
//	metadata/APPLIED/copy.json what it is, with the length and the CRC32C of each file
//	metadata/APPLIED/…         the files of the state store, as a checkpoint has them
//	metadata/APPLIED.ahead/    one that is newer than the metadata that was found later
//
// Tables never change, so a copy shares those of the one before by hard links: it costs what has changed.
// A directory whose name ends in .tmp was never completed.
const (
	copiesDir     = "metadata" // as chunks/segment leaves it to us
	copyFile      = "copy.json"
	positionFile  = copiesDir + "/position.json"
	aheadSuffix   = ".ahead"
	copyFormat    = "wakefs metadata"
	copyVersion   = 1
	keepCopies    = 3
	maxCopyRecord = 64 << 20 // bytes of copy.json: some 500,000 tables
)

// Copy describes a copy of the metadata.
type Copy struct {
	System  fs.SystemID `json:"system"`
	Applied uint64      `json:"applied"` // raft index
	Taken   time.Time   `json:"taken"`
	Inodes  uint64      `json:"inodes"`
}

// copyRecord is the file copy.json, and without Files the first line of a backup.
type copyRecord struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Copy
	Files []copiedFile `json:"files,omitempty"`

	dir string // on its disk
}

type copiedFile struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	CRC  uint32 `json:"crc32c"`
}

func (r *copyRecord) check() error {
	if r.Format != copyFormat {
		return errors.New("it is no copy of a wakefs's metadata")
	}
	if r.Version > copyVersion {
		return fs.Errorf("read copy", fs.KindUnsupported, "", "the copy has format %d, this version reads up to %d: use a newer wakefs", r.Version, copyVersion)
	}
	return nil
}

// position is the file position.json.
type position struct {
	Applied uint64    `json:"applied"`
	Seen    time.Time `json:"seen"`
}

// withCheckpoint calls use with a directory of the store's files as they are now. They do not change, and are gone afterwards.
func (n *Node) withCheckpoint(use func(dir string, c Copy) error) error {
	const dir = "export"
	if n.dir == nil {
		return fs.Errorf("copy metadata", fs.KindUnsupported, "", "this node keeps it in memory")
	}
	n.exporting.Lock()
	defer n.exporting.Unlock()
	if err := n.proposer.drain(n.ctx); err != nil { // what was acknowledged may not be in the store yet
		return err
	}
	st, err := n.Status()
	if err != nil {
		return err
	}
	system, err := n.System(n.ctx)
	if err != nil {
		return err
	}
	if err := disk.RemoveAll(n.dir.FS, dir); err != nil {
		return err
	}
	c := Copy{System: system, Taken: time.Unix(0, n.opts.Clock()).UTC(), Inodes: st.Inodes}
	if c.Applied, err = n.checkpoint(dir); err == nil {
		err = use(dir, c)
	}
	return errors.Join(err, disk.RemoveAll(n.dir.FS, dir))
}

// SaveCopies puts a copy of the metadata on each of the disks, at up to rate bytes a second (0: as fast as it goes), and removes old ones.
// The errors are in the order of the disks; KindNoSpace where a copy would leave too little for files.
func (n *Node) SaveCopies(ctx context.Context, disks []disk.FS, rate int64) []error {
	errs := make([]error, len(disks))
	err := n.withCheckpoint(func(dir string, c Copy) error {
		for i, to := range disks {
			s := copier{ctx: ctx, from: n.dir.FS, dir: dir, to: to, rate: rate}
			errs[i] = s.save(c)
		}
		return nil
	})
	for i := range errs {
		errs[i] = errors.Join(errs[i], err)
	}
	return errs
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
	old, err := copyRecords(s.to, false)
	if err != nil {
		return err
	}
	have := make(map[string]int) // name → the copy that has the same file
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
	r := copyRecord{Format: copyFormat, Version: copyVersion, Copy: c}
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
	if err := disk.RemoveAll(s.to, name); err != nil { // one of the same state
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

// makeRoom makes sure that a copy leaves a twentieth of the disk free, if need be without older copies.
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
	return fs.Errorf("copy metadata", fs.KindNoSpace, "", "a copy of %d MiB would leave too little of the disk", need>>20)
}

// has tells whether a copy has a file that cannot differ from f: tables never change.
func (r *copyRecord) has(f raftsnap.File) bool {
	x := r.file(f.Name)
	return x != nil && x.Size == f.Size && (strings.HasSuffix(f.Name, ".sst") || strings.HasSuffix(f.Name, ".blob"))
}

func (r *copyRecord) file(name string) *copiedFile {
	i, ok := slices.BinarySearchFunc(r.Files, name, func(f copiedFile, name string) int { return strings.Compare(f.Name, name) })
	if !ok {
		return nil
	}
	return &r.Files[i]
}

// copy copies a file durably, no faster than it should.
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

// copyRecords reads what the copies on a disk say of themselves, the newest first, with or without those that were set aside. One that
// cannot be read is as good as none.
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
	slices.SortStableFunc(out, func(a, b copyRecord) int { return b.Taken.Compare(a.Taken) })
	return out, nil
}

// pruneCopies removes all but the newest copies, and what was never completed.
func pruneCopies(d disk.FS, keep int) error {
	records, err := copyRecords(d, true)
	if err != nil {
		return err
	}
	stay := make(map[string]bool)
	left := map[bool]int{false: keep, true: 1} // one of those set aside
	for _, r := range records {
		aside := strings.HasSuffix(r.dir, aheadSuffix)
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

// NotePosition tells a disk how far the metadata is.
func (n *Node) NotePosition(d disk.FS) error {
	if err := d.MkdirAll(copiesDir); err != nil {
		return err
	}
	b, err := json.Marshal(position{Applied: n.applied.Load(), Seen: time.Unix(0, n.opts.Clock()).UTC()})
	if err != nil {
		return err
	}
	return disk.WriteFile(d, positionFile, b)
}

// Behind tells whether the metadata is older than what a disk has seen, that is, an older one was put back, and when the newer one
// was last seen; zero: it is not. Copies of the newer one are set aside, so that they stay.
func (n *Node) Behind(d disk.FS) (seen time.Time, err error) { return Ahead(d, n.applied.Load()) }

// Ahead is Behind for metadata that has so many entries applied.
func Ahead(d disk.FS, applied uint64) (seen time.Time, err error) {
	var p position
	b, err := disk.ReadFile(d, positionFile, 4096)
	if err == nil && json.Unmarshal(b, &p) == nil && p.Applied > applied { // a damaged one tells nothing
		seen = p.Seen
	}
	records, err := copyRecords(d, false)
	if err != nil {
		return seen, err
	}
	for _, r := range records {
		if r.Applied <= applied {
			continue
		}
		if r.Taken.After(seen) {
			seen = r.Taken
		}
		if err := disk.RemoveAll(d, r.dir+aheadSuffix); err != nil {
			return seen, err
		}
		if err := d.Rename(r.dir, r.dir+aheadSuffix); err != nil {
			return seen, err
		}
	}
	return seen, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

package offsite

import (
	"io"
	"path"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs/disk"
)

// pointDir is the directory of a pointDisk that has the files.
const pointDir = "point"

// A pointDisk has the files of a point's metadata, for meta.OpenImage. It loads only the pieces
// that are read, so a few lookups need neither all of the metadata nor room for it.
type pointDisk struct {
	disk.FS                         // has an empty file for each
	pieces  map[string][]repo.Piece // by path
	load    func(repo.Piece) ([]byte, error)
}

func newPointDisk(p *repo.Point, load func(repo.Piece) ([]byte, error)) (*pointDisk, error) {
	d := &pointDisk{FS: disk.NewMem(), pieces: map[string][]repo.Piece{}, load: load}
	if err := d.MkdirAll(pointDir); err != nil {
		return nil, err
	}
	for _, f := range p.Files {
		name := path.Join(pointDir, f.Name)
		d.pieces[name] = f.Pieces
		if err := disk.WriteFile(d.FS, name, nil); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// Stat implements disk.FS.
func (d *pointDisk) Stat(name string) (disk.Info, error) {
	info, err := d.FS.Stat(name)
	for _, piece := range d.pieces[name] {
		info.Size += int64(piece.Size)
	}
	return info, err
}

// OpenFile implements disk.FS.
func (d *pointDisk) OpenFile(name string, flag disk.Flag) (disk.File, error) {
	f, err := d.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return pointFile{f, d, name}, nil
}

type pointFile struct {
	disk.File
	disk *pointDisk
	name string
}

// Stat implements disk.File.
func (f pointFile) Stat() (disk.Info, error) { return f.disk.Stat(f.name) }

// ReadAt implements disk.File.
func (f pointFile) ReadAt(dst []byte, off int64) (n int, err error) {
	for _, piece := range f.disk.pieces[f.name] {
		if off >= int64(piece.Size) {
			off -= int64(piece.Size)
			continue
		}
		data, err := f.disk.load(piece)
		if err != nil {
			return n, err
		}
		n += copy(dst[n:], data[off:])
		if n == len(dst) {
			return n, nil
		}
		off = 0
	}
	return n, io.EOF
}

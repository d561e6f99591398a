package offsite

import (
	"context"
	"crypto/sha256"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta"
)

// The store's files travel in pieces, and a piece that the bucket has is not sent again. Tables
// never change. The manifest grows at its end, so small pieces suit it.
const (
	tablePiece = repo.MaxBlob
	otherPiece = 64 << 10
)

// sendFiles sends the files of a cut, and flushes the upload.
func (r *round) sendFiles(ctx context.Context, cut *meta.Cut) error {
	total, present := uint64(0), map[string]bool{}
	for _, info := range cut.Files {
		total += uint64(info.Size)
		present[info.Name] = true
	}
	maps.DeleteFunc(r.tables, func(name string, _ []repo.Hash) bool { return !present[name] })
	r.upload.startPhase("sending metadata", total)
	isUnsent := func(h repo.Hash) bool { return !r.packs.keeps(r.pieces[h].At) }
	for _, info := range cut.Files {
		hashes, known := r.tables[info.Name]
		if !known || slices.ContainsFunc(hashes, isUnsent) {
			var err error
			if hashes, err = r.sendFile(ctx, cut.Disk, info); err != nil {
				return err
			}
		}
		file := repo.File{Name: info.Name}
		for _, h := range hashes {
			file.Pieces = append(file.Pieces, repo.Piece{Blob: r.pieces[h], Hash: h})
			r.upload.count(r.pieces[h].Size)
		}
		r.point.Files = append(r.point.Files, file)
	}
	return r.upload.flush(ctx)
}

// sendFile adds a file's new pieces to the upload, and returns the hashes of all.
func (r *round) sendFile(ctx context.Context, d disk.FS, info disk.Info) (hashes []repo.Hash, err error) {
	f, err := disk.Open(d, info.Name)
	if err != nil {
		return nil, err
	}
	defer f.Close() // nothing was written
	isTable := strings.HasSuffix(info.Name, ".sst")
	step := int64(otherPiece)
	if isTable {
		step = tablePiece
	}
	for off := int64(0); off < info.Size; off += step {
		data := r.buf[:min(step, info.Size-off)]
		if _, err := io.ReadFull(io.NewSectionReader(f, off, step), data); err != nil {
			return nil, err
		}
		hash := sha256.Sum256(data)
		hashes = append(hashes, hash)
		if r.packs.keeps(r.pieces[hash].At) {
			continue
		}
		at, err := r.upload.add(ctx, data)
		if err != nil {
			return nil, err
		}
		r.pieces[hash] = repo.Blob{At: at, Size: uint32(len(data))}
	}
	if isTable {
		r.tables[info.Name] = hashes
	}
	return hashes, nil
}

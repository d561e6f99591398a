package archive

import (
	"bytes"
	"errors"
	"hash/crc32"
	"log/slog"
	"path"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
)

// RepairTable overwrites the corrupt blocks of a store's table from a copy, and reports whether it
// succeeded. It repairs the file in place, so open handles and the raft snapshots that share the
// file by hard link are repaired too.
func RepairTable(store disk.FS, file string, copies []disk.FS, log *slog.Logger) bool {
	for _, d := range copies {
		records, err := copyRecords(d, true)
		if err != nil {
			continue
		}
		for i := range records {
			if records[i].file(file) == nil {
				continue
			}
			n, err := repairFile(store, file, d, &records[i])
			if err == nil {
				log.Warn("repaired corrupt metadata from a copy on a data disk", "file", file, "blocks", n)
				return true
			}
			log.Info("cannot repair corrupt metadata from this copy", "file", file, "err", err)
		}
	}
	return false
}

const (
	repairBlock       = 4096
	maxRepairedBlocks = 16 // a file that differs in more blocks is a different file
)

// repairFile makes a file equal to its copy, and returns the number of blocks that differed.
func repairFile(store disk.FS, name string, from disk.FS, r *copyRecord) (int, error) {
	want := r.file(name)
	source := path.Join(r.dir, name)
	sum := crc32.New(castagnoli)
	if err := raftsnap.CopyFileTo(sum, from, source, want.Size); err != nil || sum.Sum32() != want.CRC {
		return 0, errors.Join(errors.New("the copy is corrupt too"), err)
	}
	src, err := disk.Open(from, source)
	if err != nil {
		return 0, err
	}
	defer src.Close()
	dst, err := store.OpenFile(name, disk.ReadWrite)
	if err != nil {
		return 0, err
	}
	defer dst.Close()
	if info, err := dst.Stat(); err != nil || info.Size != want.Size {
		return 0, errors.Join(errors.New("the copy has a different length"), err)
	}
	good := make(map[int64][]byte)
	for off := int64(0); off < want.Size; off += repairBlock {
		a, b := make([]byte, min(repairBlock, want.Size-off)), make([]byte, min(repairBlock, want.Size-off))
		if err := src.ReadV([][]byte{a}, off); err != nil {
			return 0, err
		}
		// An unreadable block is rewritten.
		if err := dst.ReadV([][]byte{b}, off); err == nil && bytes.Equal(a, b) {
			continue
		}
		good[off] = a
		if len(good) > maxRepairedBlocks {
			return 0, errors.New("the copy is of a different file")
		}
	}
	for off, b := range good {
		if _, err := dst.WriteAt(b, off); err != nil {
			return 0, err
		}
	}
	return len(good), dst.Sync()
}

package image

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
)

// The limits of an image. They count all layers of an archive, and so also the files that a later
// layer removes, and the layers for other architectures.
const (
	MaxBytes   = 10 << 30 // in files, after decompression, with the holes of sparse files
	MaxEntries = 500_000  // files, folders, links and whiteouts
)

// The ID n of an image is FirstID+n on a machine that has that many to give.
const (
	FirstID = 2_002_000_000
	IDCount = 2_000_000_000
)

// ErrInvalid matches every fault of an archive itself, including a size beyond the limits. Errors
// of the reader, the disk, the context and Options.Reserve do not match.
var ErrInvalid = errors.New("invalid image archive")

// Info describes an archive.
type Info struct {
	Digest string // SHA-256 of the archive's bytes as stored, in 64 hexadecimal digits
	Config Config
	Bytes  int64 // that the tree takes on a disk; 0 from Inspect
}

// Options are the options of Unpack.
type Options struct {
	// Owner is the user and the group of every file, who may also read and change them all. -1 leaves
	// them to the process. With FirstID, files keep the owners and modes of the image instead.
	Owner int

	// Reserve, unless nil, is called before further bytes go to the disk, with whole blocks. Its
	// error ends Unpack. The sum exceeds Info.Bytes by the files that later layers remove.
	Reserve func(bytes int64) error
}

// Inspect reads an archive to its end, and writes nothing. It refuses what Unpack refuses.
func Inspect(ctx context.Context, archive io.Reader) (Info, error) {
	info, _, err := newScanner(ctx, nil).load(archive)
	return info, err
}

// Unpack makes the image's root directory at dir/root, without syncing it. It reads the archive
// once, so the digest covers exactly what was unpacked. dir must exist, be empty, and be closed to
// other users. After an error the caller deletes it.
func Unpack(ctx context.Context, archive io.Reader, dir string, o Options) (Info, error) {
	out, err := newOutput(dir, o)
	if err != nil {
		return Info{}, err
	}

	info, t, err := newScanner(ctx, out).load(archive)
	if err != nil {
		return Info{}, err
	}

	if info.Bytes, err = out.finish(ctx, t); err != nil {
		return Info{}, err
	}
	return info, nil
}

// load reads an archive, and applies the layers of its image to a tree in memory.
func (s *scanner) load(archive io.Reader) (Info, *tree, error) {
	sum := sha256.New()
	if err := s.scanArchive(io.TeeReader(source{s, archive}, sum)); err != nil {
		return Info{}, nil, err
	}

	chosen, err := s.members.choose()
	if err != nil {
		return Info{}, nil, err
	}

	t := newTree()
	for _, layer := range chosen.layers {
		if err := t.apply(s.ctx, layer.entries); err != nil {
			return Info{}, nil, err
		}
	}
	return Info{Digest: hex.EncodeToString(sum.Sum(nil)), Config: chosen.config}, t, nil
}

// A fault is an error that matches ErrInvalid.
type fault string

func (f fault) Error() string        { return string(f) }
func (f fault) Is(target error) bool { return target == ErrInvalid }

func faultf(format string, args ...any) error { return fault(fmt.Sprintf(format, args...)) }

// damaged returns the fault of an archive that no tool writes in this way.
func damaged(format string, args ...any) error {
	return faultf("the archive is damaged: %s; save the image again with `docker save`",
		fmt.Sprintf(format, args...))
}

func tooLarge(what string) error {
	return faultf("the image is too large: it has more than %s; build a smaller one, "+
		"and save it for one platform only", what)
}

var (
	errTooManyBytes   = tooLarge("10 GiB in its layers")
	errTooManyEntries = tooLarge("500,000 files, folders and links in its layers")
)

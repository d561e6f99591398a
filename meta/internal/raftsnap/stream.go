package raftsnap

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"path"

	"github.com/wakefs/wakefs/fs/disk"
)

// A state store is sent as a stream:
//
//	magic "WKMS", format version (4 bytes), applied index (8), number of files (4)
//	for each file: length of its name (4), its length (8), the name, the bytes
//	CRC32C of everything before it (4)
//
// Integers are big-endian. All files are in one directory.

const (
	streamMagic     = "WKMS"
	streamHeaderLen = 4 + 4 + 8 + 4
	fileHeaderLen   = 4 + 8
)

// Version is the format version of a stream. The layout is the same for all.
type Version uint32

// The versions. Releases up to 0.10.0 wrote 1 for metadata formats 1 to 3, and 2 for format 4.
const (
	Oldest Version = 1
	Newest Version = 3
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// File is a file in a stream.
type File struct {
	Name string
	Size int64
	Disk disk.FS // the disk on which Path is
	Path string
}

// ListFiles returns the files in a directory, and the length of their stream in bytes.
func ListFiles(d disk.FS, dir string) ([]File, int64, error) {
	entries, err := d.ReadDir(dir)
	if err != nil {
		return nil, 0, err
	}
	total := int64(streamHeaderLen + 4)
	var out []File
	for _, e := range entries {
		if e.Dir {
			return nil, 0, fmt.Errorf("state store contains %s, which is not a file", e.Name)
		}
		out = append(out, File{e.Name, e.Size, d, path.Join(dir, e.Name)})
		total += fileHeaderLen + int64(len(e.Name)) + e.Size
	}
	return out, total, nil
}

// WriteStream writes files as a stream. They must not change meanwhile.
func WriteStream(to io.Writer, files []File, applied uint64, version Version) error {
	sum := crc32.New(castagnoli)
	buf := bufio.NewWriterSize(to, 256<<10)
	w := io.MultiWriter(buf, sum)
	head := append([]byte(nil), streamMagic...)
	head = binary.BigEndian.AppendUint32(head, uint32(version))
	head = binary.BigEndian.AppendUint64(head, applied)
	head = binary.BigEndian.AppendUint32(head, uint32(len(files)))
	if _, err := w.Write(head); err != nil {
		return err
	}
	for _, f := range files {
		b := binary.BigEndian.AppendUint32(nil, uint32(len(f.Name)))
		b = binary.BigEndian.AppendUint64(b, uint64(f.Size))
		if _, err := w.Write(append(b, f.Name...)); err != nil {
			return err
		}
		if err := CopyFileTo(w, f.Disk, f.Path, f.Size); err != nil {
			return err
		}
	}
	if _, err := buf.Write(binary.BigEndian.AppendUint32(nil, sum.Sum32())); err != nil {
		return err
	}
	return buf.Flush()
}

// CopyFileTo writes the first size bytes of a file to w.
func CopyFileTo(w io.Writer, d disk.FS, name string, size int64) error {
	f, err := disk.Open(d, name)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.CopyN(w, io.NewSectionReader(f, 0, size), size)
	return err
}

// streamApplied checks a stream's header, and returns its applied index.
func streamApplied(r io.Reader) (uint64, error) {
	var head [streamHeaderLen]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, fmt.Errorf("snapshot stream: %w", err)
	}
	if string(head[:4]) != streamMagic {
		return 0, errors.New("snapshot stream: bad magic number")
	}
	if v := binary.BigEndian.Uint32(head[4:]); Version(v) < Oldest || Version(v) > Newest {
		return 0, fmt.Errorf("snapshot stream: format %d, this version reads up to %d", v, Newest)
	}
	return binary.BigEndian.Uint64(head[8:]), nil
}

// ReadStream unpacks a stream durably into dir, replacing whatever is there.
func ReadStream(r io.Reader, d disk.FS, dir string) (applied uint64, err error) {
	if err := disk.RemoveAll(d, dir); err != nil { // left by a failed attempt
		return 0, err
	}
	if err := d.MkdirAll(dir); err != nil {
		return 0, err
	}
	sum := crc32.New(castagnoli)
	plain := bufio.NewReaderSize(r, 256<<10)
	s := io.TeeReader(plain, sum)
	// The header ends with the number of files, which streamApplied does not return.
	head := make([]byte, streamHeaderLen)
	if _, err := io.ReadFull(s, head); err != nil {
		return 0, fmt.Errorf("snapshot stream: %w", err)
	}
	applied, err = streamApplied(bytes.NewReader(head))
	if err != nil {
		return 0, err
	}
	for range binary.BigEndian.Uint32(head[16:]) {
		if err := readStreamFile(s, d, dir); err != nil {
			return 0, fmt.Errorf("snapshot stream: %w", err)
		}
	}
	if err := checkStreamSum(plain, sum); err != nil {
		return 0, err
	}
	return applied, d.SyncDir(dir)
}

func readStreamFile(r io.Reader, d disk.FS, dir string) error {
	var head [fileHeaderLen]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n, size := binary.BigEndian.Uint32(head[:]), binary.BigEndian.Uint64(head[4:])
	if n == 0 || n > 255 || size > 1<<50 {
		return fmt.Errorf("invalid file header: name of %d bytes, file of %d bytes", n, size)
	}
	name := make([]byte, n)
	if _, err := io.ReadFull(r, name); err != nil {
		return err
	}
	if base := path.Base(string(name)); base != string(name) || base == "." || base == ".." {
		return fmt.Errorf("file name %q is outside the directory", name)
	}
	f, err := d.OpenFile(path.Join(dir, string(name)), disk.ReadWrite|disk.Create|disk.Exclusive)
	if err != nil {
		return err
	}
	_, err = io.CopyN(io.NewOffsetWriter(f, 0), r, int64(size))
	return errors.Join(err, f.Sync(), f.Close())
}

func checkStreamSum(r io.Reader, sum hash.Hash32) error {
	var want [4]byte
	if _, err := io.ReadFull(r, want[:]); err != nil {
		return fmt.Errorf("snapshot stream: %w", err)
	}
	if binary.BigEndian.Uint32(want[:]) != sum.Sum32() {
		return errors.New("snapshot stream: checksum mismatch")
	}
	return nil
}

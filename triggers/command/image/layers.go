package image

import (
	"archive/tar"
	"crypto/sha256"
	"fmt"
	"io"
	"path"
	"strings"
	"time"
)

const (
	maxName      = 255      // NAME_MAX
	maxPath      = 4095     // PATH_MAX, without its zero byte
	maxNameBytes = 48 << 20 // of all names and links' targets in memory

	whiteoutPrefix = ".wh."
	opaqueMarker   = ".wh..wh..opq"
)

type kind uint8

const (
	kindDir kind = iota
	kindFile
	kindSymlink
	kindHardLink
	kindWhiteout // also the marker of an opaque directory
	kindDropped  // a device or a fifo: it replaces what had its name, and is not created
)

// An entry is what a layer says about one name. There may be MaxEntries, so it has only 48 bytes.
type entry struct {
	*common           // shared with the entry before, if equal
	text       string // the name, which is empty for the root, and then a link's target
	modified   int64  // in nanoseconds since 1970
	blocks     uint32 // of a file
	number     uint32 // of the file that holds the content
	links      uint16 // how many hard links were made to it
	nameLength uint16
	mode       uint16
	kind       kind
	counted    bool // the blocks are part of Info.Bytes
}

// common is what most entries have in common with their neighbors.
type common struct {
	dir      string // empty or with a final slash
	uid, gid uint32 // below IDCount
}

// ofRoot is for the entries that root owns in the root directory, and for implied directories.
var ofRoot common

func (e *entry) name() string   { return e.text[:e.nameLength] }
func (e *entry) target() string { return e.text[e.nameLength:] }
func (e *entry) path() string   { return "/" + e.dir + e.name() }

// scanLayer reads the current member as a layer. It keeps the entries in m, and writes the contents
// to numbered files.
func (s *scanner) scanLayer(m *member) error {
	plain, err := s.decompressor.open(s.buffer)
	if err != nil {
		return err
	}

	sum := sha256.New()
	stream := io.TeeReader(&meter{s: s, r: plain, total: &s.layerBytes}, sum)
	layer := tar.NewReader(stream)
	for last := &ofRoot; ; {
		h, err := layer.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}

		e, err := s.scanEntry(h, layer, last)
		if err != nil {
			return err
		}
		if e != nil {
			m.entries, last = append(m.entries, e), e.common
		}
	}

	if err := skipPadding(stream); err != nil {
		return err
	}
	m.diffID = fmt.Sprintf("sha256:%x", sum.Sum(nil))
	return nil
}

// scanEntry returns nil for a header that describes no file.
func (s *scanner) scanEntry(h *tar.Header, content io.Reader, last *common) (*entry, error) {
	s.entries++
	if s.entries > MaxEntries {
		return nil, s.stop(errTooManyEntries)
	}
	if h.Typeflag == tar.TypeXGlobalHeader {
		return nil, nil
	}

	e, err := newEntry(h, last)
	if err != nil {
		return nil, err
	}

	e.number = uint32(s.entries)
	s.nameBytes += int64(len(e.text))
	if e.common != last {
		s.nameBytes += int64(len(e.dir))
	}
	if s.nameBytes > maxNameBytes {
		return nil, s.stop(tooLarge("48 MiB in the names of its files"))
	}
	if e.kind != kindFile {
		return e, nil
	}

	if h.Size > MaxBytes-s.fileBytes {
		return nil, s.stop(errTooManyBytes)
	}
	s.fileBytes += h.Size
	e.blocks = uint32(blocksOf(h.Size))
	if s.out == nil {
		return e, nil
	}

	f, err := s.out.create(e)
	if err != nil {
		return nil, s.stop(err)
	}
	err = s.copy(f, content)
	if stopped := s.stop(f.Close()); stopped != nil {
		return nil, stopped
	}
	return e, err
}

// newEntry copies the strings of the header, which may be parts of a much larger one.
func newEntry(h *tar.Header, last *common) (*entry, error) {
	dir, name := path.Split(clean(h.Name))
	if len(dir)+len(name) > maxPath || len(h.Linkname) > maxPath {
		return nil, pathTooLong(h.Name)
	}

	e := &entry{common: last, nameLength: uint16(len(name)), mode: uint16(h.Mode & 0o1777)}
	if own := (common{dir, idOf(h.Uid), idOf(h.Gid)}); own != *last {
		e.common = &common{strings.Clone(dir), own.uid, own.gid}
	}
	e.modified = int64(h.ModTime.Sub(time.Unix(0, 0))) // saturates, unlike UnixNano

	var target string
	switch h.Typeflag {
	case tar.TypeDir:
		e.kind = kindDir
	case tar.TypeReg, tar.TypeCont, tar.TypeGNUSparse:
		e.kind = kindFile
	case tar.TypeSymlink:
		e.kind, target = kindSymlink, h.Linkname
	case tar.TypeLink:
		e.kind, target = kindHardLink, clean(h.Linkname)
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
		e.kind = kindDropped
	default:
		return nil, damaged("%.200q has the unknown type %q", h.Name, h.Typeflag)
	}
	e.text = strings.Clone(name + target)

	switch {
	case strings.HasPrefix(name, whiteoutPrefix):
		e.kind = kindWhiteout
	case name == "" && e.kind != kindDir:
		return nil, damaged("the image's root is not a folder")
	case e.kind == kindSymlink && target == "":
		return nil, damaged("the link %.200q has no target", e.path())
	}
	return e, nil
}

// idOf gives the files of an owner beyond IDCount to nobody.
func idOf(id int) uint32 {
	const nobody = 65534
	if id < 0 || id >= IDCount {
		return nobody
	}
	return uint32(id)
}

func pathTooLong(name string) error {
	return faultf("the image's path %.200q is longer than Linux allows; build the image without it", name)
}

package image

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

const (
	maxMembers    = 10_000 // an image has up to four for each layer
	maxMemberName = 512
	maxDocument   = 1 << 20 // bytes of a manifest or a configuration
	maxDocuments  = 16 << 20
	tarBlock      = 512
)

var (
	errTruncated = fault("the archive is truncated; wait until it has been copied whole, " +
		"or save the image again with `docker save`")
	errNoArchive = fault("the file is not a tar archive; " +
		"write the image with `docker save -o FILE IMAGE` or `podman save -o FILE IMAGE`")
	errNoManifest = fault("the tar archive is not an image: it has neither manifest.json nor " +
		"index.json; write the image with `docker save -o FILE IMAGE` or `podman save -o FILE IMAGE`")
	errExport = fault("the archive has a container's files, as from `docker export`, and is not an " +
		"image; write the image with `docker save -o FILE IMAGE`")
)

// A member is a file of the archive: a link, a JSON document or a layer. The manifest may come
// last, so the content decides which, and a fault counts only if the image needs the member.
type member struct {
	link     string // the name of another member
	document []byte
	entries  []*entry
	diffID   string // of a layer: the digest of its decompressed bytes
	fault    error
}

// members are the files of an archive, by their names as clean returns them.
type members map[string]*member

// clean returns a name relative to the root, which ".." does not leave. The root's name is empty.
func clean(name string) string { return path.Clean("/" + name)[1:] }

// A scanner makes the one pass over an archive.
type scanner struct {
	ctx     context.Context
	out     *output // nil if nothing is written
	members members

	// stopped is the first error that ends the scan, whichever member it occurred in. Decoders may
	// replace the errors of their readers, so it is kept here.
	stopped error

	// What counts towards the limits.
	archiveBytes, memberBytes, documentBytes int64
	layerBytes, fileBytes, nameBytes         int64
	entries                                  int

	buffer       *bufio.Reader // of the current member
	decompressor decompressor  // of the current member
	chunk        []byte
}

func newScanner(ctx context.Context, out *output) *scanner {
	return &scanner{
		ctx: ctx, out: out, members: members{},
		buffer: bufio.NewReaderSize(nil, 64<<10), chunk: make([]byte, 256<<10),
	}
}

// stop ends the scan, unless err is nil. It returns the reason for which the scan has ended.
func (s *scanner) stop(err error) error {
	if s.stopped == nil {
		s.stopped = err
	}
	return s.stopped
}

func (s *scanner) check() error { return s.stop(s.ctx.Err()) }

// scanArchive reads r to its end, and fills s.members.
func (s *scanner) scanArchive(r io.Reader) error {
	err := s.scanMembers(bufio.NewReaderSize(r, 1<<20))
	switch {
	case s.stopped != nil:
		return s.stopped
	case err == nil:
		return nil
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errTruncated
	}
	return explain("its tar file", err)
}

func (s *scanner) scanMembers(stored *bufio.Reader) error {
	plain, err := new(decompressor).open(stored)
	if err != nil {
		return err
	}

	stream := &meter{s: s, r: plain, total: &s.archiveBytes}
	archive := tar.NewReader(stream)
	for count := 0; ; count++ {
		before := s.archiveBytes
		h, err := archive.Next()
		switch {
		case count == 0 && (errors.Is(err, tar.ErrHeader) || stream.ended && s.archiveBytes < tarBlock):
			return errNoArchive
		case err == io.EOF && s.archiveBytes-before < 2*tarBlock:
			return errTruncated // between two members: two empty blocks mark the end
		case err == io.EOF:
			if err := skipPadding(stream); err != nil {
				return err
			}
			return skipPadding(stored)
		case err != nil:
			return err
		case count == maxMembers && s.members.isExport():
			return errExport
		case count == maxMembers:
			return fault("the tar archive has more than 10,000 files, and so is not one image; " +
				"write the image with `docker save -o FILE IMAGE`")
		case h.Size > maxStream-s.memberBytes:
			return errTooManyBytes
		}

		s.memberBytes += max(h.Size, 0)
		if len(h.Name) <= maxMemberName && len(h.Linkname) <= maxMemberName {
			s.members[clean(h.Name)] = s.scanMember(h, archive)
		}
		if err := s.copy(io.Discard, archive); err != nil {
			return err
		}
	}
}

func (s *scanner) scanMember(h *tar.Header, r io.Reader) *member {
	switch h.Typeflag {
	case tar.TypeSymlink: // Docker's way to list a layer twice
		return &member{link: clean(path.Join(path.Dir(h.Name), h.Linkname))}
	case tar.TypeLink:
		return &member{link: clean(h.Linkname)}
	}

	m := new(member)
	if err := s.scanContent(m, h.Size, r); err != nil {
		return &member{fault: explain(fmt.Sprintf("%.100q", h.Name), err)}
	}
	return m
}

func (s *scanner) scanContent(m *member, size int64, r io.Reader) error {
	s.buffer.Reset(r)
	head, err := s.buffer.Peek(tarBlock)
	if err != nil && err != io.EOF {
		return err
	}

	// Each tar header has a zero byte, and JSON has none.
	text := strings.TrimSpace(string(head))
	isJSON := (strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")) && !bytes.Contains(head, []byte{0})
	if !isJSON {
		return s.scanLayer(m)
	}

	if size > maxDocument || s.documentBytes+size > maxDocuments {
		return tooLarge("1 MiB in a manifest or a configuration, or 16 MiB in all of them")
	}
	s.documentBytes += size
	m.document = make([]byte, size)
	_, err = io.ReadFull(s.buffer, m.document)
	return err
}

// copy copies r to w. An error of w stops the scan. The holes of a sparse file come from no
// reader of ours, so copy checks the context too.
func (s *scanner) copy(w io.Writer, r io.Reader) error {
	for s.check() == nil {
		n, err := r.Read(s.chunk)
		if n > 0 {
			if _, err := w.Write(s.chunk[:n]); err != nil {
				return s.stop(err)
			}
		}

		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
	return s.stopped
}

// isExport reports whether the archive is a root directory.
func (ms members) isExport() bool {
	for _, name := range []string{".dockerenv", "bin", "etc", "usr"} {
		if ms[name] != nil {
			return true
		}
	}
	return false
}

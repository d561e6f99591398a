package host

import (
	"bytes"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// Additions has the bytes by which files seem longer to a run that will be discarded.
type Additions map[fs.Ino][]byte

// maxRepeatedLine bounds an addition, in bytes.
const maxRepeatedLine = 64 << 10

// LastLines returns additions that repeat the last line of each file. It passes over a file that
// is empty, or that the call has changed or has not read.
func (h *Host) LastLines(files []fs.Ino) (Additions, error) {
	more := Additions{}
	for _, ino := range files {
		if !h.inputs.inodes[ino] || h.outputs.byIno[ino] != nil {
			continue
		}

		end, err := h.endOf(ino)
		if err != nil {
			return nil, err
		}
		if len(end) > 0 {
			more[ino] = repeatedLine(end)
		}
	}
	return more, nil
}

// endOf returns the last maxRepeatedLine bytes of a file.
func (h *Host) endOf(ino fs.Ino) ([]byte, error) {
	f, a, err := h.c.Open(h.ctx, &h.cred, ino, client.Read)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Release(h.ctx) }() // it has written nothing

	end := make([]byte, min(a.Size, maxRepeatedLine))
	n, err := f.ReadAt(h.ctx, end, a.Size-int64(len(end)))
	return end[:n], err
}

// repeatedLine returns what a writer appends to a text in order to repeat its last line that is not
// empty.
func repeatedLine(text []byte) []byte {
	start := bytes.LastIndexByte(bytes.TrimRight(text, "\r\n"), '\n') + 1
	if bytes.HasSuffix(text, []byte("\n")) {
		return bytes.Clone(text[start:])
	}
	return slices.Concat([]byte("\n"), text[start:])
}

// EmptyLines returns additions of an empty line to the same files.
func (more Additions) EmptyLines() Additions {
	empty := Additions{}
	for ino := range more {
		empty[ino] = []byte("\n")
	}
	return empty
}

// longerFiles is a view in which some files have been appended to. A real append would need a
// permission that the function's owner may lack.
type longerFiles struct {
	fs.Speculation
	more Additions
}

func (v *longerFiles) lengthen(a fs.Attr, err error) (fs.Attr, error) {
	if more := v.more[a.Ino]; more != nil {
		a.Size += int64(len(more))
		a.Mtime += 1e9
		a.DataVersion++
	}
	return a, err
}

// Lookup implements fs.Speculation.
func (v *longerFiles) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	return v.lengthen(v.Speculation.Lookup(ctx, dir, name))
}

// GetAttr implements fs.Speculation.
func (v *longerFiles) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	return v.lengthen(v.Speculation.GetAttr(ctx, ino))
}

// ReadDir implements fs.Speculation.
func (v *longerFiles) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	entries, err := v.Speculation.ReadDir(ctx, dir, after, limit)
	for i := range entries {
		entries[i].Attr, _ = v.lengthen(entries[i].Attr, nil)
	}
	return entries, err
}

// Extents implements fs.Speculation.
func (v *longerFiles) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	a, extents, err := v.Speculation.Extents(ctx, ino, off, length)
	more := fs.Extent{Off: a.Size, Len: int64(len(v.more[ino])), Inline: v.more[ino]}
	if err == nil && more.Len > 0 && off < more.End() && length > more.Off-off {
		extents = append(slices.Clip(extents), more)
	}

	a, err = v.lengthen(a, err)
	return a, extents, err
}

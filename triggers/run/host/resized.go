package host

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// Resizes make files seem longer or shorter to a run that will be discarded.
type Resizes map[fs.Ino]Resize

// A Resize is a new content for a file: its first Kept bytes, and then Added.
type Resize struct {
	Kept  int64
	Added []byte

	mtime    int64 // ns
	version  fs.Version
	isHidden bool // its folder lacks the file
}

// Size returns the new size in bytes.
func (r Resize) Size() int64 { return r.Kept + int64(len(r.Added)) }

// maxLine is the length in bytes from which a line is cut.
const maxLine = 64 << 10

// AsRead returns files as the call has read them, although a writer may append to them meanwhile.
func (h *Host) AsRead(files []fs.Ino) (Resizes, error) {
	return h.resizeEach(files, func(_ fs.Ino, size int64) (Resize, error) { return Resize{Kept: size}, nil })
}

// WithLastLineRepeated returns files that are one line longer.
func (h *Host) WithLastLineRepeated(files []fs.Ino) (Resizes, error) {
	return h.resizeEach(files, func(ino fs.Ino, size int64) (Resize, error) {
		end, err := h.readRange(ino, max(0, size-maxLine), size)
		return Resize{Kept: size, Added: repeatedLine(end)}, err
	})
}

// WithEmptyLine returns files that end with a further line break.
func (h *Host) WithEmptyLine(files []fs.Ino) (Resizes, error) {
	return h.resizeEach(files, func(_ fs.Ino, size int64) (Resize, error) {
		return Resize{Kept: size, Added: []byte("\n")}, nil
	})
}

// WithoutRows returns files that are empty. If the call has results, they keep their first line,
// since a converter may need a header.
func (h *Host) WithoutRows(files []fs.Ino) (Resizes, error) {
	return h.resizeEach(files, func(ino fs.Ino, size int64) (Resize, error) {
		if len(h.results()) == 0 {
			return Resize{}, nil
		}
		start, err := h.readRange(ino, 0, min(size-1, maxLine))
		return Resize{Kept: int64(bytes.IndexByte(start, '\n') + 1)}, err
	})
}

// WithSizes returns files that are cut to the given sizes in bytes.
func (h *Host) WithSizes(sizes map[fs.Ino]int64) (Resizes, error) {
	return h.resizeEach(slices.Collect(maps.Keys(sizes)), func(ino fs.Ino, size int64) (Resize, error) {
		return Resize{Kept: min(size, sizes[ino])}, nil
	})
}

// WithoutLargest hides the largest of some files, as far as all has them. A smaller one is more
// likely to hold settings, without which a run fails.
func (all Resizes) WithoutLargest(files []fs.Ino) Resizes {
	var largest fs.Ino
	for _, ino := range files {
		if all[ino].Size() > all[largest].Size() {
			largest = ino
		}
	}
	if largest == 0 {
		return nil
	}
	return Resizes{largest: {isHidden: true}}
}

// resizeEach passes over a file that is empty, or that the call has changed or has not read.
func (h *Host) resizeEach(files []fs.Ino, resize func(ino fs.Ino, size int64) (Resize, error)) (Resizes, error) {
	all := Resizes{}
	for _, ino := range files {
		if !h.inputs.inodes[ino] || h.outputs.byIno[ino] != nil {
			continue
		}

		a, err := h.spec.GetAttr(h.ctx, ino)
		if err != nil {
			return nil, err
		}
		if a.Size == 0 {
			continue
		}

		r, err := resize(ino, a.Size)
		if err != nil {
			return nil, err
		}
		r.mtime, r.version = a.Mtime, a.DataVersion
		if r.Size() != a.Size {
			r.mtime, r.version = a.Mtime+int64(time.Second), a.DataVersion+1
		}
		all[ino] = r
	}
	return all, nil
}

func (h *Host) readRange(ino fs.Ino, from, to int64) ([]byte, error) {
	f, _, err := h.c.Open(h.ctx, &h.cred, ino, client.Read)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Release(h.ctx) }() // it has written nothing

	data := make([]byte, to-from)
	n, err := f.ReadAt(h.ctx, data, from)
	return data[:n], err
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

// resizedView applies Resizes to reads. A real write would need a permission that the function's
// owner may lack.
type resizedView struct {
	fs.Speculation
	files Resizes
}

func (v *resizedView) resize(a fs.Attr, err error) (fs.Attr, error) {
	if r, ok := v.files[a.Ino]; ok {
		a.Size, a.Mtime, a.DataVersion = r.Size(), r.mtime, r.version
	}
	return a, err
}

// Lookup implements fs.Speculation.
func (v *resizedView) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	a, err := v.Speculation.Lookup(ctx, dir, name)
	if v.files[a.Ino].isHidden {
		return fs.Attr{}, fs.Errorf("lookup", fs.KindNotFound, name, "no such file or folder")
	}
	return v.resize(a, err)
}

// GetAttr implements fs.Speculation.
func (v *resizedView) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	return v.resize(v.Speculation.GetAttr(ctx, ino))
}

// ReadDir implements fs.Speculation.
func (v *resizedView) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	entries, err := v.Speculation.ReadDir(ctx, dir, after, limit)
	if len(entries) == 0 {
		return nil, err
	}
	last, isFull := entries[len(entries)-1].Name, len(entries) == limit
	entries = slices.DeleteFunc(entries, func(e fs.Dirent) bool { return v.files[e.Attr.Ino].isHidden })
	for i := range entries {
		entries[i].Attr, _ = v.resize(entries[i].Attr, nil)
	}

	if isFull && len(entries) < limit { // a short page would be the last
		more, err := v.ReadDir(ctx, dir, last, limit-len(entries))
		return append(entries, more...), err
	}
	return entries, err
}

// Extents implements fs.Speculation.
func (v *resizedView) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	a, stored, err := v.Speculation.Extents(ctx, ino, off, length)
	r, isResized := v.files[ino]
	if err != nil || !isResized {
		return a, stored, err
	}

	var extents []fs.Extent
	for _, e := range stored {
		if e.Off < r.Kept && off < r.Kept {
			extents = append(extents, e.Slice(e.Off, min(e.End(), r.Kept)))
		}
	}
	if len(r.Added) > 0 && off < r.Size() && length > r.Kept-off {
		extents = append(extents, fs.Extent{Off: r.Kept, Len: int64(len(r.Added)), Inline: r.Added})
	}

	a, _ = v.resize(a, nil)
	return a, extents, nil
}

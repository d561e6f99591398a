package host

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file looks into a result that replaces the result of another file, to see whether that is
// lost. Only calls that meet such a rival pay for it.

// pieceSize is how much of a file is in memory at a time, in bytes.
const pieceSize = 1 << 20

// archiveLacks reports whether the file at name is a zip archive that holds the file own, but not
// its rival too. zip reads an archive as a program reads its table, but it replaces an entry of the
// same name.
func (h *Host) archiveLacks(name, own, rival string) (bool, error) {
	f, a, err := h.OpenForProgram(name, wake.OpenRead, 0)
	if err != nil {
		return false, err
	}
	end := make([]byte, min(a.Size, pieceSize))
	_, err = f.ReadAt(end, a.Size-int64(len(end)))

	names := entriesOfZip(end)
	i := slices.Index(names, path.Base(own))
	return i >= 0 && !slices.Contains(slices.Delete(names, i, i+1), path.Base(rival)), errors.Join(err, f.Close())
}

// entriesOfZip returns the last element of each name in the central directory, which is at the end
// of an archive (APPNOTE.TXT, 4.3.12). archive/zip would need memory for all of that directory.
func entriesOfZip(end []byte) (names []string) {
	const (
		signature    = "PK\x01\x02"
		nameLengthAt = 28 - len(signature)
		nameAt       = 46 - len(signature)
	)
	for {
		_, header, _ := bytes.Cut(end, []byte(signature))
		if len(header) < nameAt {
			return names
		}
		length := min(int(binary.LittleEndian.Uint16(header[nameLengthAt:])), len(header)-nameAt)
		names = append(names, path.Base(string(header[nameAt:nameAt+length])))
		end = header
	}
}

// hasSameContent reports whether the file at name has the bytes that another inode had before the
// call.
func (h *Host) hasSameContent(name string, earlier fs.Ino) (bool, error) {
	view := h.meta.Speculate(fs.SpeculateOptions{Cred: h.cred})
	defer func() { _ = view.Close(context.WithoutCancel(h.ctx)) }() // otherwise the leader evicts it

	before := client.New(client.Options{Meta: view, Stripes: h.c.Stripes(), Clock: h.clock})
	old, was, err := before.Open(h.ctx, &h.cred, earlier, client.Read)
	if err != nil {
		return false, toScript(err)
	}
	defer func() { _ = old.Release(h.ctx) }() // it has written nothing

	f, a, err := h.OpenForProgram(name, wake.OpenRead, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }() // nor has this

	if a.Size != was.Size {
		return false, nil
	}
	x, y := make([]byte, min(a.Size, pieceSize)), make([]byte, min(a.Size, pieceSize))
	for off := int64(0); off < a.Size; off += pieceSize {
		n, err := f.ReadAt(x, off)
		if err != nil && err != io.EOF {
			return false, err
		}
		m, err := old.ReadAt(h.ctx, y, off)
		if err != nil || !bytes.Equal(x[:n], y[:m]) {
			return false, toScript(err)
		}
	}
	return true, nil
}

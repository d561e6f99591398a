package main

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// archive is a root directory in the form that a kernel unpacks: "newc" of cpio, compressed.
type archive struct {
	entries []entry
	dirs    map[string]bool
}

type entry struct {
	name string
	mode int
	path string // of the content; empty: text is it
	text string
}

func newArchive() *archive { return &archive{dirs: map[string]bool{".": true}} }

// dir adds a directory, and those above it.
func (a *archive) dir(name string) {
	if a.dirs[name] {
		return
	}
	a.dir(filepath.Dir(name))
	a.dirs[name] = true
	a.entries = append(a.entries, entry{name: name, mode: 0o40755})
}

func (a *archive) file(name, path string) {
	a.dir(filepath.Dir(name))
	a.entries = append(a.entries, entry{name: name, mode: 0o100755, path: path})
}

func (a *archive) text(name, text string) {
	a.entries = append(a.entries, entry{name: name, mode: 0o100755, text: text})
}

func (a *archive) write(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	z, err := gzip.NewWriterLevel(f, gzip.BestSpeed)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(z)
	for i := range a.entries {
		if err := a.entries[i].write(w, i+1); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	last := entry{name: "TRAILER!!!"}
	return errors.Join(last.write(w, 0), w.Flush(), z.Close(), f.Close())
}

func (e *entry) write(w *bufio.Writer, ino int) error {
	content, size := io.Reader(nil), len(e.text)
	var mtime int64 // Python compiles a module anew if that differs
	if e.path != "" {
		f, err := os.Open(e.path)
		if err != nil {
			return err
		}
		defer f.Close()
		st, err := f.Stat()
		if err != nil {
			return err
		}
		content, size = f, int(st.Size())
		mtime = st.ModTime().Unix()
	}
	links := 1
	if e.mode&0o40000 != 0 {
		links = 2
	}
	// Magic, then ino, mode, uid, gid, nlink, mtime, size, device and rdev in two numbers each,
	// length of the name, checksum.
	fmt.Fprintf(w, "070701%08X%08X%08X%08X%08X%08X%08X%08X%08X%08X%08X%08X%08X",
		ino, e.mode, 0, 0, links, mtime, size, 0, 0, 0, 0, len(e.name)+1, 0)
	w.WriteString(e.name + "\x00")
	pad(w, 110+len(e.name)+1)
	if content == nil {
		w.WriteString(e.text)
	} else if _, err := io.CopyN(w, content, int64(size)); err != nil {
		return fmt.Errorf("%s: %w", e.path, err)
	}
	pad(w, size)
	return nil // a Writer keeps its error until Flush
}

// pad fills up to a multiple of 4.
func pad(w *bufio.Writer, n int) {
	for ; n%4 != 0; n++ {
		w.WriteByte(0)
	}
}

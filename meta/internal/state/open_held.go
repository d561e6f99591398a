package state

import (
	"encoding/binary"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A HeldFile is a file that a writer has closed, but not yet released; see fs.Commit.Held.
type HeldFile struct {
	Path string
	Data fs.Version
	// Closing says that its mount has yet to report whether that was the last descriptor. If it never
	// does, the file arrives when the mount's session is suspended.
	Closing bool
}

// HeldFiles returns the held files that have a name.
func HeldFiles(r kv.Reader) ([]HeldFile, error) {
	type hold struct {
		session fs.SessionID
		ino     fs.Ino
	}
	var holds []hold
	err := scan(r, []byte{tagHeld}, tagEnd(tagHeld), false, func(k, _ []byte) (bool, error) {
		holds = append(holds, hold{fs.SessionID(number(k)), fs.Ino(binary.BigEndian.Uint64(k[len(k)-8:]))})
		return true, nil
	})
	if err != nil {
		return nil, wrapErr("held files", "", err)
	}
	var files []HeldFile
	for _, h := range holds {
		f, err := heldFile(r, h.session, h.ino)
		if err == nil {
			files = append(files, f)
		} else if fs.KindOf(err) != fs.KindNotFound { // a removed file does not arrive
			return nil, err
		}
	}
	return files, nil
}

func heldFile(r kv.Reader, by fs.SessionID, ino fs.Ino) (f HeldFile, err error) {
	if f.Path, err = Path(r, ino); err != nil {
		return f, err
	}
	a, err := GetAttr(r, ino)
	if err != nil {
		return f, err
	}
	list, err := getOpeners(r, keyOpeners(ino))
	f.Data = a.DataVersion
	f.Closing = slices.ContainsFunc(list, func(o opener) bool { return o.session == by && o.use == fs.UseClosing })
	return f, err
}

// HeldPaths returns the paths of HeldFiles.
func HeldPaths(r kv.Reader) (paths []string, err error) {
	files, err := HeldFiles(r)
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	return paths, err
}

// MayWake returns a function that reports whether the release of the file at a path may wake a
// trigger, for that file or for a unit of which it is a part.
func MayWake(t *fs.Trigger) func(path string) bool {
	w := subscriberOf(t)
	return func(p string) bool {
		if w.matches(fs.EventArrive, p) || w.matches(fs.EventClose, p) {
			return true
		}

		folder, temporary := w.quietFolderOf(p)
		return folder != "" && !temporary || w.isNamedLikeMate(p)
	}
}

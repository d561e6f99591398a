package state

import (
	"encoding/binary"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// HeldPaths returns a path of each file that a writer has closed, but not yet released; see
// fs.Commit.Held.
func HeldPaths(r kv.Reader) ([]string, error) {
	var held []fs.Ino
	err := scan(r, []byte{tagHeld}, tagEnd(tagHeld), false, func(k, _ []byte) (bool, error) {
		held = append(held, fs.Ino(binary.BigEndian.Uint64(k[len(k)-8:])))
		return true, nil
	})
	if err != nil {
		return nil, wrapErr("held files", "", err)
	}
	var paths []string
	for _, ino := range held {
		p, err := Path(r, ino)
		if err == nil {
			paths = append(paths, p)
		} else if fs.KindOf(err) != fs.KindNotFound { // a removed file does not arrive
			return nil, err
		}
	}
	return paths, nil
}

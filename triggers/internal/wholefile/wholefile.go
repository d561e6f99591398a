// Package wholefile implements ReadWhole and WriteWhole for a wake.Host whose requests cross no
// socket.
package wholefile

import (
	"cmp"
	"io"
	"io/fs"

	"github.com/wakefs/wakefs/triggers/wake"
)

// maxSize is the size of the largest file that Read returns, in bytes.
const maxSize = 1 << 20

// An Opener is the method Open of a wake.Host.
type Opener func(path string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error)

// Read returns the contents of a small file. For a larger file it returns nil, false.
func Read(open Opener, path string) (data []byte, whole bool, err error) {
	f, a, err := open(path, wake.OpenRead, 0)
	if err != nil {
		return nil, false, err
	}
	if a.Size > maxSize {
		return nil, false, f.Close()
	}

	data = make([]byte, a.Size)
	n, err := f.ReadAt(data, 0)
	if err == io.EOF {
		err = nil
	}
	return data[:n], true, cmp.Or(err, f.Close())
}

// Write replaces the contents of a file, and creates the file if it is missing.
func Write(open Opener, path string, data []byte, perm fs.FileMode) error {
	f, _, err := open(path, wake.OpenWrite|wake.OpenCreate|wake.OpenTrunc, perm)
	if err != nil {
		return err
	}

	if len(data) > 0 {
		_, err = f.WriteAt(data, 0)
	}
	return cmp.Or(err, f.Close())
}

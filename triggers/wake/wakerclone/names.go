package wakerclone

import (
	"errors"
	"io/fs"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/internal/filenames"
	"github.com/wakefs/wakefs/triggers/wake"
)

// CheckName returns an error if a name cannot stay as it is, on the way to or from the server.
func (s Server) CheckName(name string) error {
	const notOnWindows = `<>:"\|?*`
	switch {
	case !utf8.ValidString(name) || strings.ContainsRune(name, utf8.RuneError):
		return errors.New("its name is not UTF-8; rename it")
	case !fs.ValidPath(name) || strings.ContainsFunc(name, unicode.IsControl):
		return errors.New(`its path has a control character, an empty part or ".."; rename it`)
	case s.Kind == "smb" && strings.ContainsAny(name, notOnWindows):
		return errors.New("SMB allows none of " + notOnWindows + " in a name; rename it")
	}
	return nil
}

// FreeName returns a path of wakefs if it is free, and otherwise a free one with a number, as in
// "a (2).tar.gz".
func FreeName(c *wake.Context, name string) (string, error) {
	n, err := filenames.FreeNumber(func(n int) (bool, error) {
		_, err := c.Lstat(filenames.Numbered(name, n))
		if errors.Is(err, fs.ErrNotExist) {
			return true, nil
		}
		return false, err
	})
	return filenames.Numbered(name, n), err
}

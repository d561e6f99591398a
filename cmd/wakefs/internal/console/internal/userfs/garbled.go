package userfs

import (
	"context"
	"path"
	"strings"
	"unicode/utf8"
)

// Ungarble returns the path that JSON has turned into p, by replacing the bytes that are not UTF-8.
// It returns "" unless the user can find exactly one.
func (u *FS) Ungarble(ctx context.Context, p string) (string, error) {
	const replacement = string(utf8.RuneError)
	if !strings.Contains(p, replacement) {
		return p, nil
	}
	dir, err := u.Ungarble(ctx, path.Dir(p))
	if err != nil || dir == "" {
		return "", err
	}
	garbled := path.Base(p)
	if !strings.Contains(garbled, replacement) {
		return path.Join(dir, garbled), nil
	}

	a, err := u.Stat(ctx, dir)
	if err != nil {
		return "", unlessRefused(dir, err)
	}
	var found []string
	err = u.Each(ctx, Entry{dir, a}, func(e Entry) error {
		if string([]rune(path.Base(e.Path))) == garbled {
			found = append(found, e.Path)
		}
		return nil
	})
	if err != nil || len(found) != 1 {
		return "", unlessRefused(dir, err)
	}
	return found[0], nil
}

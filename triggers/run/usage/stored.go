package usage

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// maxAccounts limits the rows of Stored.
const maxAccounts = 100_000

// Stored measures the files below root. It takes no snapshot.
func Stored(ctx context.Context, m fs.Meta, root string) ([]wake.Usage, error) {
	a, err := resolve(ctx, m, root)
	if err == nil && !a.IsDir() {
		err = fs.Errorf("measure", fs.KindNotDir, root, "name a folder, and no link to one")
	}
	if fs.KindOf(err) == fs.KindNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	s := survey{ctx: ctx, meta: m, root: root, sums: make(tally), linked: make(map[fs.Ino]bool)}
	if err := s.measure(a.Ino, root); err != nil {
		return nil, err
	}
	return s.sums.sorted(), nil
}

type survey struct {
	ctx    context.Context
	meta   fs.Meta
	root   string
	sums   tally
	linked map[fs.Ino]bool // the files with several names that have been counted
}

func (s *survey) measure(dir fs.Ino, at string) error {
	if len(s.sums) > maxAccounts {
		return fmt.Errorf("%s has more than %d pairs of an owner and a folder; ask about a folder above it", s.root, maxAccounts)
	}

	folder := topFolder(s.root, at)
	for e, err := range fs.Entries(s.ctx, s.meta, dir, "") {
		if err != nil {
			return unlessGone(err)
		}

		a := &e.Attr
		if a.IsRegular() && !s.linked[a.Ino] {
			s.sums.add(wake.Usage{Owner: a.UID, Folder: folder, Service: wake.ServiceFiles, Files: 1, Stored: a.Used})
			if a.Nlink > 1 {
				s.linked[a.Ino] = true
			}
		}
		if below := path.Join(at, e.Name); a.IsDir() && below != fs.UploadDir {
			if err := s.measure(a.Ino, below); err != nil {
				return err
			}
		}
	}
	return nil
}

// resolve looks up a clean path, without following symbolic links.
func resolve(ctx context.Context, m fs.Meta, p string) (fs.Attr, error) {
	a, err := m.GetAttr(ctx, fs.RootIno)
	for name := range strings.FieldsFuncSeq(p, func(r rune) bool { return r == '/' }) {
		if err != nil {
			break
		}
		a, err = m.Lookup(ctx, a.Ino, name)
	}
	return a, err
}

// unlessGone drops an error which says that there is no such file, or can be none.
func unlessGone(err error) error {
	switch fs.KindOf(err) {
	case fs.KindNotFound, fs.KindNotDir, fs.KindNameTooLong, fs.KindInvalid:
		return nil
	}
	return err
}

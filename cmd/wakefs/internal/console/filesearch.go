package console

import (
	"path"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/filename"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
)

// What a search may do within the time of a page, and when the user asks for more.
const (
	quickBudget     userfs.Budget = 30_000
	thoroughBudget  userfs.Budget = 2_000_000
	quickMatches                  = 200
	thoroughMatches               = 2000
)

func (l *fileList) limits() (budget userfs.Budget, matches int) {
	if l.Thorough {
		return thoroughBudget, thoroughMatches
	}
	return quickBudget, quickMatches
}

func (l *fileList) matcher() (func(string) bool, error) {
	if len(l.Query) > fs.MaxName {
		return nil, invalid("a search can have at most %d bytes; give a part of a name", fs.MaxName)
	}
	return filename.Matcher(l.Query), nil
}

func (d *folderData) search(r *request) error {
	matches, err := d.matcher()
	if err != nil {
		return err
	}
	budget, limit := d.limits()
	top := userfs.Entry{Path: d.Path, Attr: d.Attr}
	if d.Found, err = r.user.files.Search(r.Context(), top, matches, limit, budget); err != nil {
		return err
	}
	var rows []*fileRow
	for _, e := range d.Found.Entries {
		rows = append(rows, d.foundRow(e, e.Path))
	}
	d.sortAndCut(rows)
	return nil
}

// foundRow returns the row of an entry that is shown with a path.
func (l *fileList) foundRow(e userfs.Entry, shown string) *fileRow {
	return &fileRow{
		path: relative(l.dir, e.Path), Name: path.Base(shown), Where: path.Dir(shown), Attr: &e.Attr,
	}
}

package console

import (
	"path"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/preview"
	"github.com/wakefs/wakefs/fs"
)

// stepFrom leads from an image to the next or previous one of its folder, and from the last to the
// first. An image's page, which is rendered each second, thus need not read the folder.
func (r *request) stepFrom(p string, backward bool) (reply, error) {
	dir, own := path.Dir(p), path.Base(p)
	list, more, err := r.user.files.Names(r.Context(), dir, "", maxSorted)
	if err != nil {
		return nil, err
	}
	if more {
		return nil, invalid("%s has more than %s entries, which is too many to step through; "+
			"choose the image in the folder", dir, number(maxSorted))
	}
	rows := []*fileRow{{Name: own, path: own, Attr: new(fs.Attr)}}
	for _, row := range rowsOf(list) {
		if row.Name != own && row.Icon() == string(preview.Image) {
			rows = append(rows, row)
		}
	}
	(&fileList{Order: byName}).sort(rows)
	if backward {
		slices.Reverse(rows)
	}
	i := slices.IndexFunc(rows, func(row *fileRow) bool { return row.Name == own })
	return redirect{to: fileURL(path.Join(dir, rows[(i+1)%len(rows)].Name))}, nil
}

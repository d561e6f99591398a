package console

import (
	"fmt"
	"path"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/preview"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
)

// The sizes up to which an image stands for its own thumbnail. The node decodes no images.
const (
	maxSmallImage = 256 << 10
	maxGridImage  = 16 << 20
)

// minAlbum is how many images make a folder a grid, if they are three quarters of its rows.
const minAlbum = 4

func isImageUpTo(limit int64, name string, a *fs.Attr) bool {
	return a.IsRegular() && a.Size <= limit && preview.ByName(name) == preview.Image
}

func (l *fileList) isAlbum() bool {
	images := 0
	for _, row := range l.Rows {
		if isImageUpTo(fs.MaxSize, row.Name, row.Attr) && row.Where == "" {
			images++
		}
	}
	return images >= minAlbum && 4*images >= 3*len(l.Rows)
}

// thumbNames returns the names that the sample function thumbnail gives to its result for a row.
func (row *fileRow) thumbNames() []string {
	if !row.Attr.IsRegular() || row.path != row.Name {
		return nil
	}
	return []string{row.Name + ".png", row.Name}
}

// addPictures chooses the view, and gives each row the smallest image that stands for it.
func (l *fileList) addPictures(r *request) error {
	l.Grid = l.params.Get("view") == "grid" || !l.params.Has("view") && l.isAlbum()
	limit := int64(maxSmallImage)
	if l.Grid {
		limit = maxGridImage
	}
	var names []string
	for _, row := range l.Rows {
		names = append(names, row.thumbNames()...)
	}
	thumbs, err := r.user.files.Attrs(r.Context(), path.Join(l.dir, "thumbs"), names)
	hasNone := userfs.IsMissing(err) || userfs.IsDenied(err) || fs.KindOf(err) == fs.KindNameTooLong
	if err != nil && !hasNone {
		return err
	}
	for _, row := range l.Rows {
		if row.Readable && isImageUpTo(limit, row.Name, row.Attr) {
			row.Thumb = fmt.Sprintf("%s?v=%d", row.Link(), row.Attr.DataVersion)
		}
		for _, name := range row.thumbNames() {
			if a := thumbs[name]; isImageUpTo(maxSmallImage, name, &a) && r.user.files.MightRead(&a) {
				row.Thumb = fmt.Sprintf("thumbs/%s?v=%d", escapePath(name), a.DataVersion)
			}
		}
	}
	return nil
}

package console

import (
	"cmp"
	"path"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
)

// maxSizeRows bounds the folders that the page of a size names.
const maxSizeRows = 100

type sizeData struct {
	place
	Total   userfs.Size
	Largest []userfs.Size // of the folders in it
	Others  int           // smaller ones
}

// sizePage counts what the user can list below a folder. No other page does, because the metadata
// has no sums and all entries must be read.
func sizePage(r *request) (reply, error) {
	p := r.filePath()
	a, err := r.user.files.Stat(r.Context(), p)
	if err != nil {
		return nil, err
	}
	if !a.IsDir() {
		return redirect{to: fileURL(p)}, nil
	}

	total, folders, err := r.user.files.Sizes(r.Context(), userfs.Entry{Path: p, Attr: a})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(folders, func(a, b userfs.Size) int { return cmp.Compare(b.Bytes, a.Bytes) })
	shown := min(len(folders), maxSizeRows)
	d := &sizeData{place: placeOf(p, a), Total: total, Largest: folders[:shown], Others: len(folders) - shown}
	return &page{template: "size", Title: "Size of " + path.Base(p), Section: "files", Data: d}, nil
}

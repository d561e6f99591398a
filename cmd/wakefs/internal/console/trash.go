package console

import "github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"

type trashData struct {
	place
	fileList
	Advice string // how long deleted files are kept
	Keeps  bool   // history is on
}

// trash lists what was deleted below a folder, as far as the user could bring it back.
func trash(r *request) (reply, error) {
	p := r.filePath()
	a, err := r.user.files.Stat(r.Context(), p)
	if err != nil {
		return nil, err
	}
	if !a.IsDir() || userfs.InPast(p) {
		return nil, missing(p + " has no trash, because it is no folder of the present")
	}
	d := &trashData{place: placeOf(p, a), fileList: r.newFileList(userfs.Trash, byTime)}
	d.mixed = d.Order == byTime
	d.Advice, d.Keeps = r.trashAdvice()
	matches, err := d.matcher()
	if err != nil {
		return nil, err
	}
	budget, _ := d.limits()
	list, found, err := r.user.files.Deleted(r.Context(), userfs.Entry{Path: p, Attr: a}, matches, budget)
	if err != nil {
		return nil, err
	}
	d.Found.Stopped, d.Found.Names = found.Stopped, found.Names
	var rows []*fileRow
	for _, k := range list {
		rows = append(rows, d.foundRow(k.Entry, k.Former))
	}
	d.sortAndCut(rows)
	return &page{template: "trash", Title: "Trash", Section: "files", Data: d}, d.finish(r)
}

package console

import (
	"path"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

const snapshotsPage = 25 // rows

// A folderSnapshot is a snapshot with the place of one folder in it.
type folderSnapshot struct {
	admin.Snapshot
	Folder string // empty if the snapshot has no such folder that the user may see
}

// snapshotsOf lists the snapshots, newest first, each with a link to a folder as it was then.
func (r *request) snapshotsOf(p string) (reply, error) {
	list, err := call(r, admin.ListSnapshots, admin.None{})
	if err != nil {
		return nil, err
	}

	var rows []folderSnapshot
	for _, s := range slices.Backward(list) {
		rows = append(rows, folderSnapshot{Snapshot: s})
	}
	shown := paginate(r, "page", rows, snapshotsPage)
	for i := range shown.Rows {
		then := path.Join(userfs.Past, shown.Rows[i].Name, p)
		a, err := r.user.files.Stat(r.Context(), then)
		if err != nil && !userfs.IsMissing(err) && !userfs.IsDenied(err) {
			return nil, err
		}
		if err == nil && a.IsDir() {
			shown.Rows[i].Folder = then
		}
	}
	return &page{template: "snapshots", Title: "Snapshots", Section: "files", Data: struct {
		Path      string
		Snapshots part[folderSnapshot]
	}{p, shown}}, nil
}

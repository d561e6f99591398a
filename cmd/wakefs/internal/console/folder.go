package console

import (
	"path"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

const (
	maxCrumbs    = 6
	crumbsWeight = 3000 // bytes of their links, beyond the first
	// maxSorted is how many entries a folder may have to be sorted. The metadata has them only in
	// the order of their bytes, so each page reads all of them.
	maxSorted           = 5000
	maxSortedInPast     = 500
	maxSortedThoroughly = 50_000
)

// A place is what the pages of files and folders have in common.
type place struct {
	Path      string
	Crumbs    []string        // the paths of the nearest folders above it, without the root
	Deep      bool            // there are more
	Unlisted  map[string]bool // the Crumbs that the user may not list, as on the way to a share
	Past      bool
	Trash     bool
	Present   string // the path that it stands for
	Attr      fs.Attr
	Removable bool // the user may rename, move and delete it
}

func placeOf(p string, a fs.Attr) place {
	x := place{Path: p, Past: userfs.InPast(p), Present: userfs.Present(p), Attr: a}
	x.Trash = userfs.InTrash(p)
	for dir := path.Dir(p); dir != "/"; dir = path.Dir(dir) {
		x.Deep = len(x.Crumbs) == maxCrumbs || len(x.Crumbs)*weightOf(p) > crumbsWeight
		if x.Deep {
			break
		}
		x.Crumbs = slices.Insert(x.Crumbs, 0, dir)
	}
	return x
}

// findUnlisted sets Unlisted. The page of a folder reports any other error than a refusal.
func (x *place) findUnlisted(r *request) {
	if r.user.Viewer() {
		return
	}
	x.Unlisted = map[string]bool{}
	for _, dir := range x.Crumbs {
		_, _, err := r.user.files.Names(r.Context(), dir, "", 1)
		x.Unlisted[dir] = userfs.IsDenied(err)
	}
}

func browse(r *request) (reply, error) {
	p := r.filePath()
	a, err := r.user.files.Stat(r.Context(), p)
	if fs.KindOf(err) == fs.KindNotFound && !userfs.InPast(p) {
		meant, failed := r.user.files.Ungarble(r.Context(), p) // the link may be from the log
		if failed != nil || meant != "" && meant != p {
			return redirect{to: fileURL(meant)}, failed
		}
		return r.missingFile(p, err)
	} else if err != nil {
		return nil, err
	}
	if step := r.field("step"); step != "" {
		return r.stepFrom(p, step == "previous")
	}
	if r.Form.Has("snapshots") && a.IsDir() && !userfs.InPast(p) {
		return r.snapshotsOf(p)
	}
	at := placeOf(p, a)
	at.findUnlisted(r)
	if p != "/" {
		dir, err := r.parentAt(path.Dir(p))
		if err != nil {
			return nil, err
		}
		at.Removable = dir.editable && r.user.files.MayRemove(&dir.attr, &a)
	}
	if a.IsDir() {
		return r.folder(at)
	}
	return r.file(at)
}

// A parentFolder has what decides whether the user may remove its entries.
type parentFolder struct {
	attr     fs.Attr
	editable bool
}

func (r *request) parentAt(p string) (dir parentFolder, err error) {
	if !r.user.Writer() || userfs.InPast(p) {
		return dir, nil
	}
	if dir.attr, err = r.user.files.Stat(r.Context(), p); err == nil {
		dir.editable, err = r.user.files.MayEdit(r.Context(), &dir.attr)
	}
	return dir, err
}

type folderData struct {
	place
	fileList
	Editable bool     // the user may add to it
	Watchers []string // the user's functions
	Watched  bool     // by any function
	Teams    []string // to suggest for a new folder
	Missing  bool     // it does not exist yet
	HasPast  bool

	Attention attention
}

func (r *request) folder(at place) (reply, error) {
	dir, err := r.parentAt(at.Path)
	if err != nil {
		return nil, err
	}
	d := &folderData{place: at, fileList: r.newFileList(at.Path, byName), Editable: dir.editable}
	d.parents[at.Path] = dir
	if d.Editable {
		d.Teams = r.user.teams()
	}
	if d.Query != "" {
		err = d.search(r)
	} else {
		err = d.list(r)
	}
	if err == nil {
		err = d.finish(r)
	}
	if err != nil {
		return nil, err
	}
	if !at.Past {
		_, err := r.user.files.Stat(r.Context(), userfs.Past)
		d.HasPast = err == nil
	}
	if !at.Past && d.Query == "" {
		d.Watchers, d.Watched = r.watchers(at.Path), r.isWatched(at.Path)
	}
	live := !at.Past && d.Query == "" && !d.Thorough
	if live && r.memory.folder != nil {
		d.addStates(r, r.memory.folder)
	} else if !live && !at.Past && d.Query == "" { // no stream follows it
		d.addStates(r, new(folderStates))
	}
	title := path.Base(at.Path)
	if at.Path == "/" {
		title = "Files"
	}
	return &page{template: "folder", Title: title, Section: "files", Live: live, Data: d}, nil
}

// list sorts the folder, unless it is too large or the request goes on in the order of the bytes.
func (d *folderData) list(r *request) error {
	if r.field("from") != "" || r.field("after") != "" {
		return d.listUnsorted(r)
	}
	limit := maxSorted
	if d.Thorough {
		limit = maxSortedThoroughly
	} else if d.Past {
		limit = maxSortedInPast
	}
	list, more, err := r.user.files.Names(r.Context(), d.Path, "", limit)
	hasAttrs := d.Past
	if err == nil && !more && !hasAttrs && d.Order != byName {
		list, more, err = r.user.files.List(r.Context(), d.Path, "", limit)
		hasAttrs = true
	}
	if err != nil {
		return err
	}
	if more {
		d.SortLimit = limit
		return d.listUnsorted(r)
	}
	d.sortAndCut(rowsOf(list))
	if len(d.Rows) < len(list) && len(list) <= maxSorted && d.Path != "/" {
		d.Whole = d.Attr.Version
	}
	if hasAttrs {
		return nil
	}
	return d.addAttrs(r)
}

// addAttrs completes the rows of a page, and drops those whose files have just gone.
func (d *folderData) addAttrs(r *request) error {
	var names []string
	for _, row := range d.Rows {
		names = append(names, row.Name)
	}
	attrs, err := r.user.files.Attrs(r.Context(), d.Path, names)
	for _, row := range d.Rows {
		*row.Attr = attrs[row.Name]
	}
	d.Rows = slices.DeleteFunc(d.Rows, func(row *fileRow) bool { return row.Attr.Ino == 0 })
	return err
}

func (d *folderData) listUnsorted(r *request) error {
	d.Unsorted, d.From = true, r.field("from")
	after := r.field("after")
	if d.From != "" {
		after = userfs.Before(d.From)
	}
	list, more, err := r.user.files.List(r.Context(), d.Path, after, folderPage)
	if err != nil {
		return err
	}
	rows := rowsOf(list)
	d.Rows = rows[:d.fitting(slices.All(rows))]
	if more || len(d.Rows) < len(rows) {
		d.Next = d.With("from", "", "after", d.Rows[len(d.Rows)-1].Name)
	}
	if after != "" {
		d.First = d.With("from", "", "after", "")
	}
	return nil
}

func rowsOf(list []fs.Dirent) []*fileRow {
	rows := make([]*fileRow, len(list))
	for i := range list {
		rows[i] = &fileRow{Name: list[i].Name, path: list[i].Name, Attr: &list[i].Attr}
	}
	return rows
}

// watchers returns the first few of the user's functions that have a rule for a folder.
func (r *request) watchers(dir string) (names []string) {
	list, _ := r.functions() // the folder is worth showing without them
	for i := range list {
		if len(names) < 8 && watches(&list[i], dir) {
			names = append(names, list[i].Name)
		}
	}
	return names
}

// isWatched reports whether any user's function has a rule for a folder.
func (r *request) isWatched(dir string) bool {
	list, _ := r.allFunctions() // the folder is worth showing without them
	return slices.ContainsFunc(list, func(a admin.Activity) bool { return watches(&a, dir) })
}

// watches reports whether a function has a rule for a folder, or for one above it.
func watches(a *admin.Activity, dir string) bool {
	for _, rule := range a.On {
		for _, glob := range globsOf(rule) {
			if script.Within(dir, folderOf(glob)) {
				return true
			}
		}
	}
	return false
}

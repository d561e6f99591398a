package web

import (
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/web/internal/userfs"
)

const (
	folderPage = 100 // entries
	maxCrumbs  = 6
	// folderWeight bounds the names on a page, in bytes, which are there several times and escaped.
	folderWeight = 6 << 10
	// maxSmallImage is the size up to which an image stands for its own thumbnail.
	maxSmallImage = 256 << 10
)

// A place is what the pages of files and folders have in common.
type place struct {
	Path    string
	Crumbs  []string // the paths of the nearest folders above it, without the root
	Deep    bool     // there are more
	Past    bool
	Trash   bool
	Present string // the path that it stands for
	Attr    fs.Attr
}

func placeOf(p string, a fs.Attr) place {
	x := place{Path: p, Past: userfs.InPast(p), Present: userfs.Present(p), Attr: a}
	x.Trash = p == userfs.Trash || strings.HasPrefix(p, userfs.Trash+"/")
	for dir := path.Dir(p); dir != "/"; dir = path.Dir(dir) {
		x.Deep = len(x.Crumbs) == maxCrumbs
		if x.Deep {
			break
		}
		x.Crumbs = slices.Insert(x.Crumbs, 0, dir)
	}
	return x
}

func browse(r *request) (reply, error) {
	p := r.filePath()
	a, err := r.user.files.Stat(r.Context(), p)
	if fs.KindOf(err) == fs.KindNotFound && !userfs.InPast(p) {
		return r.missingFile(p, err)
	} else if err != nil {
		return nil, err
	}
	if a.IsDir() {
		return r.folder(placeOf(p, a))
	}
	return r.file(placeOf(p, a))
}

type folderEntry struct {
	fs.Dirent
	Link    string     // relative to the folder's URL
	Thumb   string     // likewise, below /image
	Version fs.Version // of Thumb
	Kind    string     // folder, link or file
}

type folderData struct {
	place
	Base        string // the escaped path, with a final slash
	Entries     []folderEntry
	From        string
	First, Next string // URLs
	Watchers    []string
	Missing     bool // it does not exist yet
	HasPast     bool
	HasTrash    bool // for this folder
}

func (r *request) folder(at place) (reply, error) {
	d := &folderData{place: at, From: r.field("from"), Base: strings.TrimSuffix(escapePath(at.Path), "/") + "/"}
	after := r.field("after")
	if d.From != "" { // the greatest name before it, or near enough
		last := d.From[len(d.From)-1]
		after = d.From[:len(d.From)-1] + string([]byte{max(last, 1) - 1, 0xff, 0xff})
	}
	list, more, err := r.user.files.List(r.Context(), at.Path, after, folderPage)
	if err != nil {
		return nil, err
	}
	thumbs, weight := r.thumbnails(at.Path, after, list), 0
	for _, e := range list {
		weight += len(e.Name) + len(d.Base)/3
		if weight > folderWeight && len(d.Entries) > 0 {
			more = true
			break
		}
		d.Entries = append(d.Entries, entryOf(e, thumbs))
	}
	if more {
		d.Next = "?after=" + url.QueryEscape(d.Entries[len(d.Entries)-1].Name)
	}
	if after != "" {
		d.First = fileURL(at.Path)
	}
	if !at.Past {
		_, err := r.user.files.Stat(r.Context(), userfs.Past)
		d.HasPast, d.Watchers = err == nil, r.watchers(at.Path)
		_, err = r.user.files.Stat(r.Context(), path.Join(userfs.Trash, at.Path))
		d.HasTrash = err == nil
	}
	return &page{template: "folder", Title: path.Base(at.Path), Section: "files", Live: !at.Past, Data: d}, nil
}

func isImage(name string) bool {
	return slices.Contains([]string{".jpg", ".jpeg", ".png", ".gif", ".webp", ".bmp"}, strings.ToLower(path.Ext(name)))
}

// thumbnails returns the versions of the files that the sample function thumbnail has made for a
// page of a folder, by name. The node itself decodes no images.
func (r *request) thumbnails(dir, after string, page []fs.Dirent) map[string]fs.Version {
	if !slices.ContainsFunc(page, func(e fs.Dirent) bool { return e.Attr.IsRegular() }) {
		return nil
	}
	// The folder may be missing.
	list, _, _ := r.user.files.List(r.Context(), path.Join(dir, "thumbs"), after, 2*folderPage)
	thumbs := make(map[string]fs.Version, len(list))
	for _, e := range list {
		if e.Attr.IsRegular() && e.Attr.Size <= maxSmallImage && isImage(e.Name) {
			thumbs[e.Name] = e.Attr.DataVersion
		}
	}
	return thumbs
}

func entryOf(e fs.Dirent, thumbs map[string]fs.Version) folderEntry {
	x := folderEntry{Dirent: e, Link: url.PathEscape(e.Name), Kind: "file"}
	switch {
	case e.Attr.IsDir():
		x.Kind = "folder"
	case !e.Attr.IsRegular():
		x.Kind = "link"
	case thumbs[e.Name] != 0:
		x.Thumb, x.Version = "thumbs/"+x.Link, thumbs[e.Name]
	case thumbs[e.Name+".png"] != 0:
		x.Thumb, x.Version = "thumbs/"+x.Link+".png", thumbs[e.Name+".png"]
	case isImage(e.Name) && e.Attr.Size <= maxSmallImage:
		x.Thumb, x.Version = x.Link, e.Attr.DataVersion
	}
	return x
}

// watchers returns the first few of the user's functions that have a rule for a folder.
func (r *request) watchers(dir string) (names []string) {
	list, _ := r.functions() // the folder is worth showing without them
	for i := range list {
		if len(names) < 8 && slices.ContainsFunc(inputsOf(list[i].On), func(in string) bool {
			return in == dir || in == "/" || strings.HasPrefix(dir, in+"/")
		}) {
			names = append(names, list[i].Name)
		}
	}
	return names
}

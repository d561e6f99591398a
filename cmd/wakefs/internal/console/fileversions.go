package console

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A fileVersion is one content of a file.
type fileVersion struct {
	admin.FileVersion
	attr  fs.Attr
	Own   bool // the user may see the call that made it
	Moved bool // it has ended by a move
}

// addVersions adds the versions of a path that the user may read.
func (d *fileData) addVersions(r *request) error {
	limit := historyVersions
	d.ShowsMore = r.Form.Has("older")
	if d.ShowsMore {
		limit = moreVersions
	}
	list, err := call(r, admin.ListVersions, admin.VersionsRequest{Path: []byte(d.Path), Limit: limit + 1})
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return err
	}
	d.hasVersions = len(list) > 0
	d.HasOlder = len(list) > limit || d.hasVersions && list[len(list)-1].Cut
	list = list[:min(len(list), limit)]

	own, err := r.functions()
	versions := d.contentsOf(r, list)
	for i := range versions {
		v := &versions[i]
		v.Read = slices.DeleteFunc(v.Read[:min(len(v.Read), historyInputs)], func(in admin.Input) bool {
			return !r.finds(in.Path) || (v.MadeBy != nil && in.Path == v.MadeBy.Input)
		})
		if by := v.MadeBy; by != nil {
			v.Own = slices.ContainsFunc(own, func(a admin.Activity) bool { return a.Name == by.Trigger })
			if !r.finds(by.Input) {
				by.Input = ""
			}
		}

		v.Modified = v.begun(versions[i+1:])
		d.versions = append(d.versions, v)
		d.Provenance = append(d.Provenance, fileEvent{at: v.Modified, Version: v})
	}
	return err
}

// contentsOf returns the versions that the user may read. History also keeps one for a move or a
// change of permissions, which becomes part of the next.
func (d *fileData) contentsOf(r *request, newestFirst []admin.FileVersion) (list []fileVersion) {
	for _, v := range newestFirst {
		if v.Current {
			v.Path = d.Path // JSON keeps only UTF-8
		}
		a, err := r.user.files.StatReadable(r.Context(), v.Path)
		if err != nil && !r.user.Viewer() {
			continue
		}

		if last := len(list) - 1; err == nil && last >= 0 && haveSameContent(&a, &list[last].attr) {
			list[last].MadeBy, list[last].Read = v.MadeBy, v.Read
			continue
		}
		list = append(list, fileVersion{FileVersion: v, attr: a})
	}
	return list
}

// haveSameContent compares two states of a file, whose inode numbers differ in the past.
func haveSameContent(a, b *fs.Attr) bool {
	return a.Btime == b.Btime && a.DataVersion == b.DataVersion
}

// begun returns when a version came to be. An upload or a restored file has the time of its
// original, which may be any.
func (v *fileVersion) begun(older []fileVersion) time.Time {
	earliest := time.Unix(0, v.attr.Btime)
	if len(older) > 0 && older[0].End != nil && older[0].End.Time.After(earliest) {
		earliest = older[0].End.Time
	}
	latest := time.Now()
	if v.End != nil {
		latest = v.End.Time
	}

	if v.Modified.Before(earliest) || v.Modified.After(latest) {
		return earliest
	}
	return v.Modified
}

// newestVersion returns nil if the user may read none.
func (d *fileData) newestVersion() *fileVersion {
	if len(d.versions) == 0 {
		return nil
	}
	return d.versions[0]
}

// finds reports whether the user could learn of a path by browsing.
func (r *request) finds(p string) bool {
	if r.user.Viewer() || p == "" {
		return true
	}
	_, err := r.user.files.Stat(r.Context(), p)
	return err == nil
}

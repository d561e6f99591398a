package console

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/install"
)

// functionPages says which of the pages about functions have something for a user.
type functionPages struct {
	Activity bool // Overview and Flow: the user has functions, or sees the cluster
	Catalog  bool // Functions and Library: the user has functions, or may add one
}

// functionPages errs towards showing a page if the cluster is slow to answer.
func (r *request) functionPages() functionPages {
	all := functionPages{Activity: true, Catalog: true}
	if r.user.Viewer() {
		return all
	}
	ctx, cancel := context.WithTimeout(r.Context(), doubtAfter)
	defer cancel()
	list, err := r.s.activity.get(ctx, r.s.freshSince())
	if err != nil || slices.ContainsFunc(list, func(a admin.Activity) bool { return r.user.owns(a.Owner) }) {
		return all
	}
	_, mayAdd := r.user.namespace(ctx)
	return functionPages{Catalog: mayAdd}
}

// toFiles leads away from a page that would be empty.
func (r *request) toFiles() reply { return redirect{to: fileURL(r.user.Home())} }

// maxNamespaces is how many entries of the scripts' folder namespace looks at.
const maxNamespaces = 2000

// namespace returns the beginning of the names of the functions that the user may create: "" if she
// may write to the folder of the scripts, or else the name of her own folder there, with a dot.
func (u *user) namespace(ctx context.Context) (prefix string, ok bool) {
	if !u.Author() {
		return "", false
	}
	if u.mayAddTo(ctx, deploy.Dir) {
		return "", true
	}
	list, _, err := u.files.List(ctx, deploy.Dir, "", maxNamespaces)
	if err != nil {
		return "", false
	}
	for _, e := range list {
		// In the folder of another user, a script of hers would be refused.
		isHers := e.Attr.UID == u.files.Cred.UID
		isCommon := e.Attr.UID == 0 && e.Attr.Mode&0o022 != 0
		isUsable := isHers || isCommon
		isNamePart := !strings.Contains(e.Name, ".") && install.CheckName(e.Name) == nil
		if !e.Attr.IsDir() || !isUsable || !isNamePart {
			continue
		}
		dir := path.Join(deploy.Dir, e.Name)
		if !u.mayAddTo(ctx, dir) || u.isFunctionFolder(ctx, dir) {
			continue
		}
		if isHers {
			return e.Name + ".", true
		}
		if !ok {
			prefix = e.Name + "."
			ok = true
		}
	}
	return prefix, ok
}

func (u *user) mayAddTo(ctx context.Context, dir string) bool {
	a, err := u.files.Stat(ctx, dir)
	if err != nil {
		return false
	}
	editable, err := u.files.MayEdit(ctx, &a)
	return err == nil && editable
}

// isFunctionFolder reports whether all scripts in a folder make one function.
func (u *user) isFunctionFolder(ctx context.Context, dir string) bool {
	_, err := u.files.Stat(ctx, path.Join(dir, path.Base(dir)+".go"))
	return dir != deploy.Dir && err == nil
}

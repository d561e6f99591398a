package web

import (
	"fmt"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/web/internal/userfs"
)

func mkdir(r *request) (reply, error) {
	if err := checkName(r.field("name")); err != nil {
		return nil, err
	}
	p := path.Join(r.filePath(), r.field("name"))
	return done(fileURL(p), "The folder is ready.", r.shell("mkdir -p", p)), r.user.files.MkdirAll(r.Context(), p)
}

// destination returns the path in the field "to", which may be relative to a folder.
func (r *request) destination(dir string) (string, error) {
	to := r.field("to")
	if to == "" {
		return "", invalid("give a name, or a path that begins with /")
	}
	if strings.HasPrefix(to, "/") {
		dir = "/"
	}
	return path.Join(dir, to), nil
}

func rename(r *request) (reply, error) {
	from := r.filePath()
	to, err := r.destination(path.Dir(from))
	if err == nil && to != from {
		err = r.user.files.Rename(r.Context(), from, to)
	}
	return done(fileURL(to), "Renamed from "+from+".", r.shell("mv -nT", from, to)), err
}

func remove(r *request) (reply, error) {
	p := r.filePath()
	command := r.shell("rm -r", p)
	t, err := r.user.files.Measure(r.Context(), p)
	if err != nil {
		return nil, err
	}
	what := fmt.Sprintf("%s with %s", count(t.Files, "file"), size(t.Bytes))
	if t.Folders > 0 {
		what += ", and " + count(t.Folders, "folder")
	}
	if r.confirmed() {
		return done(fileURL(path.Dir(p)), "Deleted "+what+".", command), r.user.files.RemoveAll(r.Context(), p)
	}
	return r.ask("Delete "+p+"?", question{
		Text: []string{"This deletes " + what + ".", r.trashAdvice()}, Command: command, Button: "Delete", Danger: true,
		Back: fileURL(p),
	}), nil
}

// trashAdvice says whether a file that is deleted or replaced now can be brought back.
func (r *request) trashAdvice() string {
	if st, err := r.status(); err != nil || st.History == nil || st.History.State != admin.HistoryOn {
		return "History is not on, so only a snapshot could bring that back."
	}
	return "The trash keeps deleted files for seven days, unless they are only seconds old or space is short."
}

func restore(r *request) (reply, error) {
	from := r.filePath()
	to, err := r.destination("/")
	if err != nil {
		return nil, err
	}
	if !userfs.InPast(from) {
		return nil, missing("only a file in a snapshot or in the trash can be restored")
	}
	command := r.shell("cp -a", from, to)
	if !r.user.files.Granted(to) {
		return nil, forbidden("your key is not valid for the folder of " + to)
	}
	present, err := r.user.files.Stat(r.Context(), to)
	exists := err == nil
	if r.confirmed() || !exists && to == userfs.Present(from) {
		err = r.user.files.Restore(r.Context(), from, to, r.PostForm.Has("replace"))
		return done(fileURL(to), "Restored.", command), err
	}
	old, _, err := r.user.files.Head(r.Context(), from, 0)
	title, q := "Restore as "+to+"?", question{Command: command, Button: "Restore", Back: fileURL(from)}
	q.Text = []string{fmt.Sprintf("This copies %s, which has %s and belongs to user %d.", from, size(old.Size), old.UID)}
	if exists {
		title, q.Button, q.Danger, q.Back = "Replace "+to+"?", "Replace", true, fileURL(to)
		q.Text = append(q.Text, "It takes the place of the present file, which has "+size(present.Size)+".", r.trashAdvice())
		r.PostForm.Set("replace", "yes")
	}
	return r.ask(title, q), err
}

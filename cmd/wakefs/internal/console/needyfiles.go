package console

import (
	"errors"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// The pages that list the files that need a person. They may read very many, so they do not follow
// changes.

const (
	attentionPage = 50   // rows
	namesInStep   = 2500 // of one query to the leader
	// maxExamined bounds the files of a function whose permissions one page checks.
	maxExamined = 5000
)

type attentionData struct {
	Folder, Function string // one of them is set
	Files            []fileOutcome
	Aside            []asideFolder
	Next             string // the URL of a folder's next page
	Cut              bool   // a function has more of them
}

// Name returns what the list calls a file.
func (d *attentionData) Name(p string) string {
	if d.Folder == "" {
		return p
	}
	return strings.TrimPrefix(strings.TrimPrefix(p, d.Folder), "/")
}

// Runnable returns the user's functions that could run one of the listed files again.
func (d *attentionData) Runnable() (names []string) {
	for i := range d.Files {
		if o := &d.Files[i]; o.Own && o.CanRun {
			names = append(names, o.Function)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// An attentionStep has those of some entries of a folder that need a person.
type attentionStep struct {
	files []fileOutcome
	next  string // the last of the entries, relative to the folder, if more follow
}

// stepThrough examines the entries that follow one, in the order of their bytes. With deep, those
// of a subfolder follow it.
func (r *request) stepThrough(dir, after string, deep bool) (step attentionStep, err error) {
	q := r.folderRequest(dir)
	q.Deep, q.Step, q.After = deep, namesInStep, []byte(after)
	found, err := call(r, admin.ShowFolder, q)
	if err != nil {
		return step, err
	}

	if dir == "/" { // a key's grant hides entries of the root
		found.Files = slices.DeleteFunc(found.Files, func(o admin.Outcome) bool { return !r.finds(o.ExactPath()) })
	}
	list, err := r.describeAll(found.Files)
	return attentionStep{mostUrgent(list), string(found.Next)}, err
}

func folderAttention(r *request) (reply, error) {
	d := &attentionData{Folder: r.filePath()}
	if _, _, err := r.user.files.Names(r.Context(), d.Folder, "", 1); err != nil {
		return nil, err
	}

	for after, more := r.field("after"), true; more && len(d.Files) <= attentionPage; {
		step, err := r.stepThrough(d.Folder, after, true)
		if err != nil {
			return d.page("files", err)
		}
		d.Files = append(d.Files, step.files...)
		after, more = step.next, step.next != ""
	}

	if len(d.Files) > attentionPage {
		d.Files = d.Files[:attentionPage]
		d.Next = "?after=" + url.QueryEscape(d.Name(d.Files[attentionPage-1].Path))
	}

	var err error
	d.Aside, err = r.asideOf(d.Folder)
	return d.page("files", err)
}

var errPageFull = errors.New("the page is full")

func functionAttention(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}

	d := &attentionData{Function: f.Name}
	examined := 0
	q := admin.FilesRequest{Trigger: f.Name}
	err = admin.ListFiles.Each(r.Context(), r.s.o.Node, q, func(report admin.FilesReport) error {
		for i := range report.Files {
			o := &report.Files[i]
			if !o.State.NeedsPerson() {
				continue
			}
			if len(d.Files) == attentionPage || examined == maxExamined {
				d.Cut = true
				return errPageFull
			}
			examined++
			if r.mayRead(o) {
				d.Files = append(d.Files, r.describe(o, true))
			}
		}
		return nil
	})
	if d.Cut {
		err = nil
	}
	return d.page("functions", err)
}

// mayRead reports whether the user may read the file of an outcome, or list its quiet folder.
func (r *request) mayRead(o *admin.Outcome) bool {
	if !o.Folder {
		return r.user.files.CheckRead(r.Context(), o.ExactPath()) == nil
	}
	_, _, err := r.user.files.Names(r.Context(), o.ExactPath(), "", 1)
	return err == nil
}

// mayName reports whether the user may learn the name of another part of a file's unit. That of a
// missing part follows from the file's own name.
func (r *request) mayName(part string, o *admin.Outcome, isMissing bool) bool {
	if isMissing {
		return strings.HasPrefix(part, strings.TrimSuffix(path.Dir(o.Path), "/")+"/")
	}
	return r.user.files.CheckRead(r.Context(), part) == nil
}

func (d *attentionData) page(section string, err error) (reply, error) {
	return &page{template: "attention", Title: "Files that need attention", Section: section, Data: d}, err
}

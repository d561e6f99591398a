package web

import (
	"errors"
	"net/url"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// The pages that list the files that need a person. They may read very many, so they do not follow
// changes.

const (
	attentionPage = 50  // rows
	namesInStep   = 500 // of one query to the leader
	// maxExamined bounds the files of a function whose permissions one page checks.
	maxExamined = 5000
)

var errNoStates = refusal{
	statusOf(fs.KindUnsupported), errors.New("the states of files are known once the leading node has been upgraded"),
}

type attentionData struct {
	Folder, Function string // one of them is set
	Files            []fileOutcome
	Aside            []asideFolder
	Next             string // the URL of a folder's next page
	Cut              bool   // a function has more of them
}

// An attentionStep has those of some names of a folder that need a person.
type attentionStep struct {
	files []fileOutcome
	next  string // the last of the names, if more follow
}

// stepThrough examines the names that follow one, in the order of their bytes.
func (r *request) stepThrough(dir, after string) (step attentionStep, err error) {
	entries, more, err := r.user.files.Names(r.Context(), dir, after, namesInStep)
	if err != nil {
		return step, err
	}
	names := make([]string, len(entries))
	for i := range entries {
		names[i] = entries[i].Name
	}
	if more {
		step.next = names[len(names)-1]
	}

	list, err := r.outcomes(dir, names...)
	step.files = slices.DeleteFunc(mostUrgent(list), func(o fileOutcome) bool { return !o.State.NeedsPerson() })
	return step, err
}

func folderAttention(r *request) (reply, error) {
	d := &attentionData{Folder: r.filePath()}
	for after, more := r.field("after"), true; more && len(d.Files) <= attentionPage; {
		step, err := r.stepThrough(d.Folder, after)
		if err != nil {
			return d.page("files", err)
		}
		d.Files = append(d.Files, step.files...)
		after, more = step.next, step.next != ""
	}

	if len(d.Files) > attentionPage {
		d.Files = d.Files[:attentionPage]
		d.Next = "?after=" + url.QueryEscape(path.Base(d.Files[attentionPage-1].Path))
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
			if len(d.Files) == attentionPage || examined == maxExamined {
				d.Cut = true
				return errPageFull
			}
			examined++
			if o := &report.Files[i]; r.mayRead(o) {
				d.Files = append(d.Files, r.user.describe(o, true))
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

func (d *attentionData) page(section string, err error) (reply, error) {
	if fs.KindOf(err) == fs.KindUnsupported {
		return nil, errNoStates
	}
	return &page{template: "attention", Title: "Files that need attention", Section: section, Data: d}, err
}

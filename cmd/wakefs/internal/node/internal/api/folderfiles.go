package api

import (
	"context"
	"errors"
	"path"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/dispatch"
)

// This file says what all functions have made of the files in a folder.

// maxFolderOutcomes bounds the response to "trigger.folder", whatever the number of functions.
const maxFolderOutcomes = 8 * admin.MaxFolderNames

// folder serves "trigger.folder".
func (h *fileHandlers) folder(ctx context.Context, q admin.FolderRequest) (admin.FolderOutcomes, error) {
	query := meta.FolderQuery{Folder: string(q.Folder), Reader: q.Reader, Heads: q.Related, Deep: q.Deep, After: string(q.After)}
	if !path.IsAbs(query.Folder) || path.Clean(query.Folder) != query.Folder || len(q.Names) > admin.MaxFolderNames {
		return admin.FolderOutcomes{}, fs.Errorf("files", fs.KindInvalid, query.Folder,
			"expected a clean, absolute path, and at most %d names", admin.MaxFolderNames)
	}
	for _, name := range q.Names {
		query.Names = append(query.Names, string(name))
	}

	functions, err := h.allLive(ctx, q.Related)
	if err != nil || len(functions) == 0 {
		return admin.FolderOutcomes{}, err
	}

	l := folderList{h: h, q: &q, functions: functions, underway: h.triggers.dispatcher().Underway()}
	if q.Step > 0 {
		query.Visited = l.endStep
	}
	if err = h.meta.OutcomesIn(ctx, &query, l.add); errors.Is(err, errStepEnds) {
		err = nil
	}
	return l.r, err
}

// A folderList makes the response to "trigger.folder".
type folderList struct {
	h         *fileHandlers
	q         *admin.FolderRequest
	functions map[string]*live
	underway  map[fs.InvocationID]dispatch.Underway

	r                      admin.FolderOutcomes
	lastNeedy, lastWaiting string
	entries                int
}

func (l *folderList) add(o *fs.Outcome) error {
	if f := l.functions[o.Trigger]; f == nil || !f.complete(o) {
		return nil
	}

	if o.State.NeedsPerson() && o.Path != l.lastNeedy {
		l.r.NeedPerson++
		l.lastNeedy = o.Path
	}
	if o.State == fs.FileWaiting && o.Path != l.lastWaiting {
		l.r.Waiting++
		l.lastWaiting = o.Path
	}

	isNamed := len(l.q.Names) > 0
	isListed := isNamed || (o.State.NeedsPerson() && l.r.NeedPerson <= admin.MaxFolderNames)
	switch {
	case isListed && len(l.r.Files) < maxFolderOutcomes:
		l.r.Files = append(l.r.Files, l.describe(o))
	case isNamed:
		return fs.Errorf("files", fs.KindTooBig, string(l.q.Folder), "too many functions handle these files; ask for fewer")
	}
	return nil
}

func (l *folderList) describe(from *fs.Outcome) admin.Outcome {
	o := describeOutcome(from, l.underway)
	if len(l.q.Names) == 1 && o.State == fs.FileWaiting && from.Event != nil && !o.Running {
		o.Wait = l.h.triggers.dispatcher().WaitsOf(from.Event)[0].Reason
	}
	return o
}

var errStepEnds = errors.New("the step ends")

// endStep counts an entry, and ends the query when its step is complete.
func (l *folderList) endStep(last string) error {
	l.entries++
	if l.entries < l.q.Step && len(l.r.Files) < admin.MaxFolderNames {
		return nil
	}
	l.r.Next = []byte(last)
	return errStepEnds
}

// asideStep is how many entries one query about a folder with rejected files looks at. The leader
// serves one at a time.
const asideStep = 5000

// aside serves "trigger.aside".
func (h *fileHandlers) aside(ctx context.Context, q admin.FolderRequest) (list admin.List[admin.AsideFolder], err error) {
	folders, err := h.meta.AsideOf(ctx, string(q.Folder))
	if err != nil {
		return nil, err
	}

	for _, folder := range folders {
		aside := admin.AsideFolder{Folder: []byte(folder)}
		step := admin.FolderRequest{Folder: aside.Folder, Reader: q.Reader, Deep: folder != "/", Step: asideStep}
		for more := true; more; {
			found, err := h.folder(ctx, step)
			if err != nil {
				return nil, err
			}
			aside.NeedPerson += found.NeedPerson
			step.After, more = found.Next, found.Next != nil
		}
		if aside.NeedPerson > 0 {
			list = append(list, aside)
		}
	}
	return list, nil
}

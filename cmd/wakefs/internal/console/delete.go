package console

import (
	"context"
	"fmt"
	"net/url"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// countedField has the sight of all entries that the question about a deletion has counted.
const countedField = "counted"

func remove(r *request) (reply, error) {
	s, err := r.selected()
	if err != nil {
		return nil, err
	}
	if err := r.expectFiles(s); err != nil {
		return nil, err
	}
	forecast, err := r.user.files.Measure(r.Context(), s.paths)
	if err != nil {
		return nil, err
	}
	command := r.shellFor("rm -r", s.paths...)
	counted, now := sight(r.field(countedField)), sightOf(forecast.Digest)
	hasChanged := counted != "" && counted != now
	if !r.confirmed() || hasChanged {
		r.PostForm.Set(countedField, string(now))
		r.PostForm.Del("confirmed")
		var text []string
		if hasChanged {
			text = append(text, "Files have come or gone since you were asked, so nothing was deleted.")
		}
		text = append(text, "This deletes "+describeTree(forecast.Tree)+".")
		text = append(text, r.undoAdvice(&forecast)...)
		return r.ask("Delete "+s.String()+"?", question{
			Text: text, Details: s.details(), Command: command,
			Button: "Delete", Danger: true, Back: r.backTo(r.filePath()),
		}), nil
	}
	r.recordSelection(s)
	// It goes on if the browser leaves, so that no half of a folder stays.
	gone, during, err := r.user.files.RemoveAll(context.WithoutCancel(r.Context()), s.paths)
	if err != nil {
		return nil, fmt.Errorf("after deleting %s: %w", describeTree(gone), err)
	}
	result := done(r.backTo(s.dir), "Deleted "+s.String()+": "+describeTree(gone)+".", command)
	fields := s.fields()
	if !s.fitsForm() { // the undo is of all that the folder has lost in that time
		fields = url.Values{}
		s.paths = []string{s.dir}
	} else if r.Form.Has("selection") {
		fields.Set("selection", r.field("selection"))
	}
	kept, err := r.user.files.FindDeleted(r.Context(), s.paths, during)
	_, keeps := r.trashAdvice()
	switch {
	case err != nil:
		result.Text += " The trash cannot be read: " + r.user.Explain(err)
	case keeps && len(kept) > 0 && forecast.Restorable() > 0:
		fields.Set("deletion", fmt.Sprint(during.From, during.To, gone.Entries()))
		result.Undo = &submission{Action: "/undelete" + escapePath(s.dir), Fields: fields}
	}
	return result, nil
}

// trashAdvice says whether a file that is deleted or replaced now can be brought back.
func (r *request) trashAdvice() (text string, keeps bool) {
	st, err := r.status()
	switch {
	case err != nil || st.History == nil:
		return "The cluster does not say whether history is on, so this may be final.", false
	case st.History.State == admin.HistoryPaused:
		return "History is paused until the disks have space again, so this cannot be undone. " +
			"Only a snapshot may have a copy.", false
	case st.History.State != admin.HistoryOn:
		return "History is not on, so this cannot be undone. Only a snapshot may have a copy.", false
	}
	return trashKeeps(st.History), true
}

// trashKeeps says how long the trash keeps files.
func trashKeeps(h *admin.HistoryState) string {
	const hour, day = 60 * 60, 24 * 60 * 60
	seconds := uint64(h.KeepTrash)
	age := count(seconds/hour, "hour")
	if seconds%day == 0 {
		age = count(seconds/day, "day")
	}
	return "The trash keeps files for " + age + ", unless space is short."
}

// undoAdvice says what an undo of a deletion would bring back, and what not.
func (r *request) undoAdvice(f *userfs.Forecast) []string {
	advice, keeps := r.trashAdvice()
	switch {
	case !keeps:
		return []string{advice}
	case f.Restorable() == 0:
		advice = "You cannot undo this."
	case f.Restorable() < f.Entries():
		advice = "You can undo only a part of this. " + advice
	default:
		advice = "You can undo this. " + advice
	}
	text := []string{advice}
	add := func(n int, noun, format string) {
		if n > 0 {
			text = append(text, fmt.Sprintf(format, count(n, noun)))
		}
	}
	add(f.Unkept, "item", "The trash will not keep %s, because of the flag that chattr +d sets.")
	add(f.Unreadable, "item", "You may not read %s, which only the owner or an administrator "+
		"can bring back.")
	add(f.Foreign, "item", "After an undo, you would own %s of other users.")
	return text
}

// undelete is the Undo of remove. Its fields give no rights: see userfs.FS.RestoreAll.
func undelete(r *request) (reply, error) {
	s, err := r.selected()
	if err != nil {
		return nil, err
	}
	var during userfs.Period
	var deleted int
	if _, err := fmt.Sscan(r.field("deletion"), &during.From, &during.To, &deleted); err != nil {
		return nil, invalid("the form does not say which deletion to undo; open the trash instead")
	}
	kept, err := r.user.files.FindDeleted(r.Context(), s.paths, during)
	if err != nil {
		return nil, err
	}
	if len(kept) == 0 {
		return nil, missing("this deletion of " + s.String() +
			" cannot be found any more; look in the trash or in a snapshot")
	}
	var choices []userfs.Choice
	for _, k := range kept {
		choices = append(choices, userfs.Choice{Kept: k, During: during})
	}
	r.recordSelection(s)
	r.user.files.Undoing = true
	return r.restoreAll(choices, deleted, r.backTo(r.filePath()))
}

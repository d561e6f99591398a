package console

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// restore copies a selection in the trash or in a snapshot to where it was.
func restore(r *request) (reply, error) {
	if !userfs.InPast(r.filePath()) {
		return nil, missing("only what is in a snapshot or in the trash can be restored")
	}
	if r.Form.Has("to") {
		return restoreAs(r)
	}
	s, err := r.selected()
	if err != nil {
		return nil, err
	}
	var choices []userfs.Choice
	earlier := 0
	for _, p := range s.paths {
		k, err := r.user.files.StatKept(r.Context(), p)
		if err != nil {
			return nil, err
		}
		if k.Former == "/" {
			return nil, invalid("open %s, and select the files and folders to restore", quotedName(p))
		}
		during, before, err := r.user.files.LastDeletion(r.Context(), k)
		if err != nil {
			return nil, err
		}
		if r.field("earlier") != "" {
			during = userfs.Always
		}
		earlier += before
		choices = append(choices, userfs.Choice{Kept: k, During: during})
	}
	if earlier > 0 && !r.confirmed() {
		q := question{Button: "Restore", Back: "/trash/"}
		q.Text = []string{"This brings back what was deleted last, and replaces nothing."}
		q.Option.Field = "earlier"
		q.Option.Label = "Also restore " + count(earlier, "item") + " deleted there before that"
		return r.ask("Restore "+formerOf(choices).String()+"?", q), nil
	}
	if question, err := r.askToReplace(choices); question != nil || err != nil {
		return question, err
	}
	r.recordSelection(s)
	return r.restoreAll(choices, 0, fileURL(path.Dir(choices[0].Former)))
}

// askToReplace returns a question if files have changed since a snapshot. Once the user has agreed,
// it lets the restoration replace exactly those.
func (r *request) askToReplace(choices []userfs.Choice) (reply, error) {
	if r.confirmed() && (!r.PostForm.Has("replace") || r.PostForm.Has("keep")) {
		return nil, nil
	}
	changed, err := r.user.files.Changed(r.Context(), choices)
	if err != nil || len(changed) == 0 {
		return nil, err
	}

	var s selection
	var files []fs.Attr
	r.user.files.Replacing = map[fs.Ino]bool{}
	for _, e := range changed {
		s.paths = append(s.paths, e.Path)
		files = append(files, e.Attr)
		r.user.files.Replacing[e.Attr.Ino] = true
	}
	if err := r.expect("one of the files to replace", sightOfFiles(files...)); err != nil || r.confirmed() {
		return nil, err
	}

	r.PostForm.Set("replace", "yes")
	advice, _ := r.trashAdvice()
	return r.ask("Restore "+formerOf(choices).String()+"?", question{
		Text: []string{
			"This brings back what is missing, and replaces " + count(len(changed), "changed file") + ". " +
				"Files that were added since the snapshot stay.",
			"A replaced file keeps its owner, its permissions and its shares. " + advice,
		},
		Details: s.details(), Button: "Replace", Danger: true, Back: r.backTo(r.filePath()),
		Other: option{Field: "keep", Label: "Restore only what is missing"},
	}), nil
}

// restoreQuotas gives restored folders the quotas of their originals, and says so.
func (r *request) restoreQuotas(quotas []userfs.FormerQuota) (text string) {
	const maxNamed = 5
	r.outlastBrowser()
	var set int
	var lost []string
	for _, q := range quotas {
		if q.MaxBytes == 0 && q.MaxFiles == 0 {
			lost = append(lost, clip(80, q.Path)+" (history no longer has the limit)")
			continue
		}
		request := admin.QuotaRequest{Path: []byte(q.Path), MaxBytes: &q.MaxBytes, MaxFiles: &q.MaxFiles}
		if _, err := call(r, admin.Quotas, request); err != nil {
			lost = append(lost, clip(80, q.Path)+" ("+clip(120, r.user.Explain(err))+")")
			continue
		}
		set++
	}

	if set > 0 {
		text = " Restored " + count(set, "quota") + " too."
	}
	if len(lost) > 0 {
		text += " An administrator must set " + count(len(lost), "quota") + " again: " +
			strings.Join(lost[:min(len(lost), maxNamed)], ", ") + "."
	}
	return text
}

func formerOf(choices []userfs.Choice) selection {
	s := selection{dir: "/"}
	for _, c := range choices {
		s.paths = append(s.paths, c.Former)
	}
	return s
}

// restoreAll restores, and reports what it could not. expected is the number of entries, or 0.
func (r *request) restoreAll(choices []userfs.Choice, expected int, back string) (reply, error) {
	got, err := r.user.files.RestoreAll(context.WithoutCancel(r.Context()), choices)
	also := r.restoreQuotas(got.Quotas)
	if got.Replaced > 0 {
		also += " Replaced " + count(got.Replaced, "changed file") + "."
	}
	if got.Unchanged > 0 {
		also += " Kept " + count(got.Unchanged, "unchanged file") + "."
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("after restoring %s: %w", describeTree(got.Tree), err)
	case got.Entries() == 0 && got.Left > 0:
		return nil, fmt.Errorf("nothing was restored: %w", got.Problems[0])
	}
	if left := max(got.Left, expected-got.Entries()-got.Remade); left > 0 {
		o := outcome{Back: back}
		if got.Replaced == 0 {
			also += " Nothing was replaced."
		}
		o.Text = []string{"Restored " + describeTree(got.Tree) + ", but not " + count(left, "item") + "." + also}
		if got.Left == 0 {
			o.Text = append(o.Text, "The rest exists again, or is not in the trash.")
		}
		for _, problem := range got.Problems {
			o.Details = append(o.Details, clip(300, r.user.Explain(problem)))
		}
		return report("Restored in part", o), nil
	}
	command := ""
	if c := choices[0]; len(choices) == 1 && !c.Attr.IsDir() {
		command = r.shell("cp -a", c.Path, c.Former)
	}
	text := "Restored " + formerOf(choices).String() + ": " + describeTree(got.Tree) + "." + also
	if got.Remade > 0 {
		text += " Kept " + count(got.Remade, "item") + " that a function or a user has just made anew."
	}
	return done(back, text, command), nil
}

// restoreAs restores one file at the path in the field "to", where it may replace another.
func restoreAs(r *request) (reply, error) {
	from := r.filePath()
	to, err := r.destination("/")
	if err != nil {
		return nil, err
	}
	command := r.shell("cp -a", from, to)
	if !r.user.files.Granted(to) {
		return nil, forbidden("your key is not valid for the folder of " + to)
	}
	present, err := r.user.files.Stat(r.Context(), to)
	exists := err == nil
	if err := r.expect(quotedName(to), sightOfFiles(present)); err != nil {
		return nil, err
	}
	if exists {
		command = r.shell("cp", from, to)
	}
	if r.confirmed() || !exists && to == userfs.Present(from) {
		err = r.user.files.Restore(r.Context(), from, to, r.PostForm.Has("replace"))
		return done(fileURL(to), "Restored.", command), err
	}
	old, _, err := r.user.files.Head(r.Context(), from, 0)
	title := "Restore as " + to + "?"
	q := question{Command: command, Button: "Restore", Back: fileURL(from)}
	q.Text = []string{fmt.Sprintf("This copies %s, which has %s and belongs to user %s.",
		from, size(old.Size), r.user.UserName(old.UID))}
	if exists {
		title, q.Button, q.Danger, q.Back = "Replace "+to+"?", "Replace", true, fileURL(to)
		advice, _ := r.trashAdvice()
		q.Text = append(q.Text,
			"It takes the place of the present file, which has "+size(present.Size)+".",
			"It gets the owner, the permissions and the shares of the present file.", advice)
		r.PostForm.Set("replace", "yes")
	}
	return r.ask(title, q), err
}

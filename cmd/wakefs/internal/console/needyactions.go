package console

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// What a function's owner can do about the files that need a person. The field "folder" names the
// folder from whose list the request comes.

// attentionList returns the URL of the list from which a request comes, and its folder or "".
func (r *request) attentionList(function string) (back, folder string) {
	folder = r.field("folder")
	if folder == "" {
		return functionURL(function) + "/attention", ""
	}
	folder = path.Clean("/" + folder)
	return "/attention" + strings.TrimPrefix(fileURL(folder), "/files"), folder
}

func runNeedy(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}

	q := admin.StateRunRequest{States: []fs.FileState{fs.FileRejected, fs.FileFailed, fs.FileMissing}}
	q.Trigger, q.DryRun = f.Name, !r.confirmed()
	args := []string{"function", "run", f.Name, "--state", "rejected,failed,missing"}
	back, folder := r.attentionList(f.Name)
	if folder != "" {
		q.Over = strings.TrimSuffix(script.LiteralGlob(folder), "/") + "/**"
		args = append(args, "--over", q.Over)
	}

	ask := question{Command: admin.CommandLine(args...), Button: "Run", Back: back}
	var last admin.RunReport
	err = lines(r, admin.RunByState, q, func(report *admin.RunReport) {
		ask.Details = append(ask.Details, report.Paths[:min(len(report.Paths), undoDetails-len(ask.Details))]...)
		last = *report
	})
	if r.confirmed() {
		return done(back, "Queued "+count(last.Queued, "file")+"."+leftText(&last), ask.Command), err
	}

	ask.Text = []string{"This runs " + f.Name + " on the files that it has rejected, has failed on, or has not processed. " +
		"Files that are done or dismissed do not run."}
	if last.MovedBack > 0 {
		ask.Text = append(ask.Text, "The files that it has moved aside go back to where they were sent.")
	}
	if r.user.Viewer() {
		ask.Text = append(ask.Text, "That makes "+count(last.Matched, "file")+"."+leftText(&last))
	} else { // the dry run has the files that are closed to the user too
		ask.Details = r.readable(ask.Details)
	}
	return r.ask("Run these files again?", ask), err
}

func leftText(r *admin.RunReport) string {
	if r.Left == 0 {
		return ""
	}
	return " Left out: " + count(r.Left, "file") + " that cannot run as it is; its page says what to do."
}

// seenOutcome returns what the function of the URL has made of the file in the field "file". That
// must be as the form's page has shown.
func (r *request) seenOutcome() (*fileOutcome, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}

	file := path.Clean("/" + r.field("file"))
	if _, err := r.user.files.Stat(r.Context(), file); err != nil {
		return nil, err
	}
	list, err := r.outcomes(path.Dir(file), path.Base(file))
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(list, func(o fileOutcome) bool { return o.Function == f.Name })
	if i < 0 {
		return nil, missing("you may not read this file, or the function has no state for it")
	}
	return &list[i], r.expect(quotedName(file), list[i].Seen())
}

func dismissNeedy(r *request) (reply, error) {
	o, err := r.seenOutcome()
	if err != nil {
		return nil, err
	}

	back, _ := r.attentionList(o.Function)
	text := "Dismissed. The file stays as it is."
	if o.CanRun {
		text += " If it is needed after all, press Run again in its row or on its page."
	}
	_, err = call(r, admin.DismissFile, admin.DismissRequest{Trigger: o.Function, Path: []byte(o.Path)})
	return done(back, text, admin.CommandLine("function", "dismiss", o.Function, o.Path)), err
}

// runAgain runs a function on one file. That is also the way back from a dismissal.
func runAgain(r *request) (reply, error) {
	o, err := r.seenOutcome()
	if err != nil {
		return nil, err
	}
	if !o.OffersRun() {
		return nil, invalid("%s cannot run again as it is; its page says what has become of it", quotedName(o.Path))
	}

	q := admin.StateRunRequest{States: []fs.FileState{o.State}}
	q.Trigger, q.Over = o.Function, script.LiteralGlob(o.Path)
	command := admin.CommandLine("function", "run", o.Function, "--state", string(o.State), "--over", q.Over)
	if !r.confirmed() {
		return r.ask("Run "+o.Function+" on "+quotedName(o.Path)+" again?", question{
			Text:    []string{"A file that the function has moved aside goes back to where it was sent."},
			Command: command, Button: "Run", Back: fileURL(o.Path),
		}), nil
	}
	var last admin.RunReport
	err = lines(r, admin.RunByState, q, func(report *admin.RunReport) { last = *report })
	return done(fileURL(path.Dir(o.Path)), "Queued "+count(last.Queued, "file")+"."+leftText(&last), command), err
}

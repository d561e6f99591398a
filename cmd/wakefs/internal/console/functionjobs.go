package console

import (
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// passRow is a pass over files, on the page of its function.
type passRow struct {
	funcapi.PassProgress
	Text string
}

// passRows returns the passes that the user may see. Their globs and counts may tell of folders
// beyond those of a key.
func (r *request) passRows(f *admin.Function) (rows []passRow) {
	if !r.user.Scripts() {
		return nil
	}
	for i := range f.Passes {
		rows = append(rows, passRow{f.Passes[i], admin.PassText(&f.Passes[i])})
	}
	return rows
}

func runNext(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}

	file := r.field("file")
	if file == "" {
		return nil, invalid("say which file goes first")
	}
	q := admin.RunRequest{Trigger: f.Name, Over: script.LiteralGlob(file), Now: true}
	err = lines(r, admin.RunFunction, q, func(*admin.RunReport) {})
	return done(functionURL(f.Name), "That file is next.", admin.CommandLine("function", "run", f.Name, "--now", file)), err
}

func cancelPass(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}

	q := admin.CancelPassesRequest{Trigger: f.Name, Over: r.field("over")}
	command := admin.CommandLine("function", "cancel", f.Name, "--over", q.Over)
	if r.confirmed() {
		_, err := call(r, admin.CancelPasses, q)
		return done(functionURL(f.Name), "Ended the pass.", command), err
	}
	return r.ask("End the pass?", question{
		Text:    []string{"Its remaining files get no call. Running calls finish, and new files are handled as before."},
		Command: command, Button: "End it", Danger: true, Back: functionURL(f.Name),
	}), nil
}

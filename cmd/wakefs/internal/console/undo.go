package console

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// undoDetails is how many paths a page names of an undo's changes, of its conflicts, and of what
// it narrows.
const undoDetails = 20

// undone sums up an undo or its dry run.
type undone struct {
	admin.UndoReport
	changes, conflicts, narrowed []string
	narrowedCount                int
}

// opposites has what an undo does, by the change that it takes back.
var opposites = map[string]string{"created": "remove   ", "changed": "restore  ", "removed": "restore  ", "renamed": "move back"}

func (r *request) undo(q admin.UndoRequest) (u undone, err error) {
	q.DryRun = !r.confirmed()
	q.All = q.DryRun
	err = lines(r, admin.Undo, q, func(report *admin.UndoReport) {
		u.UndoReport = *report
		for _, o := range report.Outcomes {
			for _, c := range o.Changes[:min(len(o.Changes), undoDetails-len(u.changes))] {
				u.changes = append(u.changes, opposites[c.Kind]+" "+clip(200, c.Path))
			}
			for _, c := range o.Conflicts[:min(len(o.Conflicts), undoDetails-len(u.conflicts))] {
				u.conflicts = append(u.conflicts, "leave     "+clip(200, c.Path)+": "+c.Detail)
			}
			for _, p := range o.Narrowed[:min(len(o.Narrowed), undoDetails-len(u.narrowed))] {
				u.narrowed = append(u.narrowed, "narrow    "+clip(200, p))
			}
			u.narrowedCount += len(o.Narrowed)
		}
	})
	return u, err
}

// reply returns the question after a dry run, and else the outcome. noun names what is counted.
func (u *undone) reply(r *request, title, noun string, q question) reply {
	left := ""
	if u.Left > 0 {
		left = count(u.Left, noun) + " cannot be taken back, because of later changes or gaps in history."
	}
	narrowed := ""
	if u.narrowedCount > 0 {
		narrowed = "The undo narrows the permissions of " + count(u.narrowedCount, "path") +
			", which would admit more users now."
	}
	notes := append(u.conflicts, u.narrowed...)
	woken := ""
	if len(u.Woke) > 0 {
		woken = "The undo wakes these functions: " + strings.Join(slices.Sorted(maps.Keys(u.Woke)), ", ") + "."
	}
	running := ""
	if u.Stopped > 0 {
		running = "The undo stops " + count(uint64(u.Stopped), "running call") + ", whose events go to the live version."
	}
	if u.Running > 0 {
		running = "This version has " + count(uint64(u.Running), "running call") + ", which may yet change files."
	}
	if r.confirmed() {
		text := []string{fmt.Sprintf("Took back %s, which changed %s.", count(u.Undone, noun), count(u.Paths, "path")),
			left, narrowed, woken, running}
		if u.Queued > 0 {
			text = append(text, "Queued "+count(u.Queued, "event")+" for the live version.")
		}
		text = append(text, "The same command with --redo takes the undo back.")
		return report("Undone", outcome{Text: text, Details: notes, Command: q.Command, Back: q.Back})
	}
	summary := fmt.Sprintf("This takes back %s, and changes %s.", count(u.Undone, noun), count(u.Paths, "path"))
	q.Button, q.Danger, q.Details = "Undo", true, append(u.changes, notes...)
	if u.Undone == 0 && u.Stopped == 0 {
		summary, q.Button, q.Text = "History has no "+noun+" here that could be taken back.", "", nil
	} else if more := u.Paths - uint64(len(u.changes)); more > 0 {
		q.Details = append(q.Details, "… and "+number(more)+" more")
	}
	q.Text = append([]string{summary, left, narrowed, woken, running}, q.Text...)
	return r.ask(title, q)
}

func undoFunction(r *request) (reply, error) {
	q := admin.UndoRequest{Trigger: r.PathValue("name"), Version: r.field("version"), Again: r.field("again") != ""}
	u, err := r.undo(q)
	if err != nil {
		return nil, err
	}
	args := []string{"function", "undo", q.Trigger, short(q.Version)}
	if q.Again {
		args = append(args, "--again")
	}
	ask := question{Command: admin.CommandLine(args...), Back: functionURL(q.Trigger)}
	if u.Live {
		ask.Text = []string{"This version is still live, and goes on with new events."}
	} else {
		ask.Option.Field, ask.Option.Label = "again", "Then run the live version on the same events"
	}
	return u.reply(r, fmt.Sprintf("Undo version %s of %s?", short(q.Version), q.Trigger), "call", ask), nil
}

func undoPath(r *request) (reply, error) {
	p := r.filePath()
	age, ok := admin.ParseAge(r.field("since"))
	if !ok || age == 0 {
		return nil, invalid("say how far to go back, such as 10m or 7d")
	}
	// The confirmation covers the time that the dry run has shown.
	since, err := time.Parse(time.RFC3339, r.PostForm.Get("from"))
	if err != nil {
		since = time.Now().Add(-age)
		r.PostForm.Set("from", since.Format(time.RFC3339))
	}
	u, err := r.undo(admin.UndoRequest{Path: []byte(p), Since: since})
	if err != nil {
		return nil, err
	}
	return u.reply(r, "Bring back what was deleted in "+p+"?", "deletion",
		question{Command: admin.CommandLine("undo", p, "--since", r.field("since")), Back: fileURL(p)}), nil
}

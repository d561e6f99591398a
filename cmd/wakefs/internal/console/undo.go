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
	reruns, skipped              []string
	hasLaterCalls                bool // in its way
}

// addLine adds a line to a list that is not full.
func addLine(list *[]string, line string) {
	if len(*list) < undoDetails {
		*list = append(*list, line)
	}
}

// withRest returns the lines of a list that stand for total items.
func withRest(list []string, total uint64) []string {
	if total <= uint64(len(list)) {
		return list
	}
	return append(list, "… and "+number(total-uint64(len(list)))+" more")
}

// opposites has what an undo does, by the change that it takes back.
var opposites = map[string]string{"created": "remove   ", "changed": "restore  ", "removed": "restore  ", "renamed": "move back"}

func (r *request) undo(q admin.UndoRequest) (u undone, err error) {
	q.DryRun = !r.confirmed()
	q.All = q.DryRun
	err = lines(r, admin.Undo, q, func(report *admin.UndoReport) {
		u.UndoReport = *report
		for _, o := range report.Outcomes {
			for _, c := range o.Changes {
				addLine(&u.changes, opposites[c.Kind]+" "+clip(200, c.Path))
			}
			for _, c := range o.Conflicts {
				addLine(&u.conflicts, "leave     "+clip(200, c.Path)+": "+c.Detail)
				u.hasLaterCalls = u.hasLaterCalls || c.LaterCall(&q) != 0
			}
			for _, p := range o.Narrowed {
				addLine(&u.narrowed, "narrow    "+clip(200, p))
			}
			u.narrowedCount += len(o.Narrowed)
		}
		for _, f := range report.Reruns {
			if f.Skipped == "" {
				addLine(&u.reruns, "run       "+clip(200, f.Path))
			} else {
				addLine(&u.skipped, "skip      "+clip(200, f.Path)+": "+f.Why())
			}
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
	skipped := ""
	if u.Skipped > 0 {
		skipped = "The results of " + count(u.Skipped, "file") + " will not return."
	}
	if u.Unselected > 0 {
		skipped += " No rule of the live version selects " + count(u.Unselected, "earlier event") + "."
	}
	later := ""
	if u.Later > 0 {
		later = "The replay takes back " + count(u.Later, "later call") + " too, and runs all in their order."
	}
	notes := slices.Concat(withRest(u.skipped, u.Skipped), u.conflicts, u.narrowed)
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
		if u.Undone == 0 && u.Queued > 0 {
			text := []string{"Queued " + count(u.Queued, "file") + " for the live version.", left, skipped}
			return report("Queued", outcome{Text: text, Details: notes, Command: q.Command, Back: q.Back})
		}
		text := []string{fmt.Sprintf("Took back %s, which changed %s.", count(u.Undone, noun), count(u.Paths, "path")),
			later, left, skipped, narrowed, woken, running}
		if u.Queued > 0 {
			text = append(text, "Queued "+count(u.Queued, "event")+" for the live version.")
		}
		text = append(text, "The same command with --redo takes the undo back.")
		return report("Undone", outcome{Text: text, Details: notes, Command: q.Command, Back: q.Back})
	}
	summary := fmt.Sprintf("This takes back %s, and changes %s.", count(u.Undone, noun), count(u.Paths, "path"))
	q.Button, q.Danger = "Undo", true
	q.Details = slices.Concat(withRest(u.reruns, u.Queued), notes, withRest(u.changes, u.Paths))
	queued := ""
	if u.Queued > 0 {
		queued = "The live version then gets " + count(u.Queued, "event") + "."
	}

	switch {
	case u.Undone > 0 || u.Stopped > 0:
	case u.Queued > 0:
		summary, queued = "The live version gets "+count(u.Queued, "file")+" that this version has left without results.", ""
		r.PostForm.Set(q.Option.Field, "on")
		q.Button, q.Danger, q.Option = "Run again", false, option{}
	default:
		summary, q.Button, q.Text = "History has no "+noun+" here that could be taken back.", "", nil
	}
	q.Text = append([]string{summary, later, queued, left, skipped, narrowed, woken, running}, q.Text...)
	return r.ask(title, q)
}

// undoFunction plans with the files running again, if another version is live. The confirmation
// may decline that, or ask for the plan of a replay instead.
func undoFunction(r *request) (reply, error) {
	if r.PostForm.Has("plan-replay") {
		for _, field := range []string{"plan-replay", "confirmed", "again"} {
			r.PostForm.Del(field)
		}
		r.PostForm.Set("replay", "yes")
	}
	q := admin.UndoRequest{Trigger: r.PathValue("name"), Version: r.field("version"), Replay: r.PostForm.Has("replay")}
	f, err := r.function("")
	if err != nil && err != errNoFunction { // the records outlast the function
		return nil, err
	}
	hasOtherVersion := f.Version != "" && !strings.HasPrefix(f.Version, q.Version)
	q.Again = hasOtherVersion && (!r.confirmed() || r.field("again") != "")

	u, err := r.undo(q)
	if err != nil {
		return nil, err
	}

	args := []string{"function", "undo", q.Trigger, short(q.Version)}
	if q.Again {
		args = append(args, "--again")
	}
	if q.Replay {
		args = append(args, "--replay")
	}
	ask := question{Command: admin.CommandLine(args...), Back: functionURL(q.Trigger)}
	if u.Live {
		ask.Text = []string{"This version is still live, and goes on with new events. Its files then count as not processed: " +
			"save a corrected version or roll back, and undo this version once more to run them."}
	}
	if hasOtherVersion {
		ask.Option = option{"again", "Run the live version on these files, which otherwise count as not processed", true}
	}
	if u.hasLaterCalls && !q.Replay {
		ask.Other = option{Field: "plan-replay", Label: "Replay the later calls…"}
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

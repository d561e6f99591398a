package diagnosis

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// lowShare is the divisor for the part of the space below which the free space is low. The cleaner
// and the mover of shards count with the same tenth.
const lowShare = 10

// longPostponement is longer than a function usually asks to wait, as for a file that is in use.
const longPostponement = 15 * time.Minute

// Attention returns all that needs a person: the problems in f.Status, and then the warnings. A
// warning leaves the cluster healthy, because all data has its protection.
func Attention(f Facts) []admin.Problem {
	d := diagnosis{Facts: f, found: append([]admin.Problem{}, f.Status.Problems...)}
	for i := range f.Nodes {
		d.checkLocal(&f.Nodes[i])
	}
	d.checkClocks()
	if f.NoLeader {
		return d.found
	}

	d.checkFreeSpace()
	d.checkRoom()
	d.checkOffsiteGrowth()
	d.checkAllowedHTTP()
	d.checkHeld()
	if f.FunctionsErr != nil {
		d.add(admin.WarningFunctionsUnknown, "", "the state of the functions is unknown: "+f.FunctionsErr.Error(),
			"if that lasts, see the leader's log")
	}
	for i := range f.Functions {
		d.checkWholeFunction(&f.Functions[i])
	}
	d.checkQuotas() // last, since there may be more of them than a function is given
	return d.found
}

// OfFunction returns the entries of Attention about one function. Their commands name no node.
func OfFunction(f *admin.Function) []admin.Problem {
	var d diagnosis
	d.checkWholeFunction(f)
	return d.found
}

func (d *diagnosis) checkWholeFunction(f *admin.Function) {
	d.checkRecall(f)
	d.checkOwnProblems(f)
	d.checkFunction(f)
}

// checkFreeSpace goes by the figures of df. It also warns when the disks are full, so that the
// entry does not seem to end just then.
func (d *diagnosis) checkFreeSpace() {
	st := d.Status
	if st.Free >= st.Capacity/lowShare {
		return
	}
	what := fmt.Sprintf("space is running out: %s of %s are free", humanize.IBytes(st.Free), humanize.IBytes(st.Capacity))
	d.add(admin.WarningSpaceLow, "", what, d.fullAdvice())
}

func (d *diagnosis) checkHeld() {
	if d.Held {
		d.add(admin.WarningAccessHeld, "",
			"users, keys, tokens, upload links or public buckets are held since the restore or recovery",
			"to see them, and to let them work again, run", "resume")
	}
}

// checkAllowedHTTP names a node of the smallest group that allows the same requests. A function
// with requests runs only where they equal the leader's, so the next election may stop it.
func (d *diagnosis) checkAllowedHTTP() {
	groups := map[string]int{}
	for _, n := range d.Nodes {
		if n.AllowedHTTP != "" {
			groups[n.AllowedHTTP]++
		}
	}
	if len(groups) < 2 {
		return
	}

	var odd *Node
	for i := range d.Nodes {
		n := &d.Nodes[i]
		if n.AllowedHTTP != "" && (odd == nil || groups[n.AllowedHTTP] < groups[odd.AllowedHTTP]) {
			odd = n
		}
	}
	d.add(admin.WarningHTTPDiffers, "",
		"the HTTP allowlist of "+odd.label()+" differs from that of other nodes, so functions that send requests may stop after an election",
		"compare `wakefs function allow --list` and any --allow-http on the nodes, and allow the same functions on all")
}

// checkFunction reports a function that fails, waits or is refused. The texts leave out its errors,
// which may have anything that it has read.
func (d *diagnosis) checkFunction(f *admin.Function) {
	add := func(kind, what, advice string, args ...string) {
		d.add(kind, "", "function "+f.Name+" "+what, advice, args...).about(f.Name).Function = f.Name
	}
	waiting := count(f.Backlog, "event waits", "events wait")
	enabled := f.State != admin.StateDisabled

	retrying := enabled && f.Backlog > 0 && f.Pace != nil && f.Pace.Last == funcapi.ResultFailed
	switch {
	case f.Unfinished > 0:
		what := "holds back " + count(f.Unfinished, "unfinished file", "unfinished files")
		if f.Dead > f.Unfinished {
			what += ", and has " + count(f.Dead-f.Unfinished, "more dead letter", "more dead letters")
		}
		add(admin.WarningFunctionFails, what,
			"write such a file again, or delete it; for the list, run", "function", "files", f.Name)
	case f.LostVersions > 0:
		what := "has missed " + count(f.LostVersions, "file that was", "files that were") + " overwritten or moved away before the call"
		if f.Dead > f.LostVersions {
			what += ", and has " + count(f.Dead-f.LostVersions, "more dead letter", "more dead letters")
		}
		add(admin.WarningFunctionFails, what, "to see where each is now, run", "function", "files", f.Name)
	case f.Dead > 0:
		add(admin.WarningFunctionFails, "has given up on "+count(f.Dead, "event", "events"),
			"correct the cause and retry, or drop them; to see why, run", "function", "files", f.Name)
	case retrying:
		add(admin.WarningFunctionFails, "fails, and "+waiting, "to see why, run", "function", "logs", f.Name)
	}

	if f.RejectedInARow >= fs.RejectionsToAlarm {
		add(admin.WarningFunctionRejects, "has rejected its last "+count(f.RejectedInARow, "file", "files"),
			"to see why, or to dismiss this, run", "function", "files", f.Name)
	}

	if f.Lost > 0 {
		add(admin.WarningFunctionLoses, "has lost "+count(f.Lost, "file", "files")+" that other functions deleted before their calls",
			"let it watch a folder in which they leave its files; to end this warning, run", "function", "dismiss", f.Name)
	}

	if f.Refused != "" {
		add(admin.WarningFunctionRefused, "has a script that was refused", "to see why, run", "function", "show", f.Name)
	}

	switch w := f.FirstWait(); {
	case f.OwnerIs != "":
		add(admin.WarningFunctionWaits, fmt.Sprintf("is disabled, since the account of user %d is %s, and %s", f.Owner, f.OwnerIs, waiting),
			f.OwnerIs.Advice())
	case f.Rewound:
		add(admin.WarningFunctionWaits, "is disabled since the restore or recovery, because it would repeat its latest requests",
			"give send a new Prefix first; then, unless you confirm it with `wakefs function disable`, run", "function", "enable", f.Name)
	case !enabled:
	case f.Missing && f.Backlog > 0:
		add(admin.WarningFunctionWaits, "has no script, and "+waiting,
			"save the script again, or run", "function", "remove", f.Name)
	case f.Missing:
	case w.Cause == wait.Grant:
		add(admin.WarningFunctionWaits, "cannot run, and "+waiting, w.Text())
	case w.Cause == wait.Outage:
		add(admin.WarningFunctionWaits, "waits for a server: "+w.Text(),
			"it goes on when the server is back; for details run", "function", "waiting", f.Name)
	case w.Cause == wait.FailedStage && w.Detail == string(fs.FileSkipped):
		add(admin.WarningFunctionWaits, "holds back an event: "+w.Text(),
			"delete that result, or send its part again; if it still counts, name the unit's folder in `"+
				admin.CommandLine("function", "dismiss", f.Name, "FOLDER")+"`; for all that wait, run", "function", "waiting", f.Name)
	case w.Cause == wait.FailedStage && w.Detail == string(fs.FileUnknown):
		add(admin.WarningFunctionWaits, "holds back an event: "+w.Text(),
			"send what is missing, or go on without it by", "function", "dismiss", w.Function, w.Path)
	case w.Cause == wait.FailedStage:
		add(admin.WarningFunctionWaits, "holds back an event: "+w.Text(),
			"correct that file, run it again or dismiss it; for all that wait, run", "function", "waiting", f.Name)
	// Each upload that breaks off begins a new wait, and none of them ends by itself.
	case f.Postponed < longPostponement.Seconds() && w.Cause != wait.UnfinishedFile:
	case w.Cause == wait.UsedFile:
		add(admin.WarningFunctionWaits, "holds back an event: "+w.Text(),
			"send that file, or take the pair as it is with `function run --now`; for all that wait, run",
			"function", "waiting", f.Name)
	case w.Cause.OfRepetition():
		add(admin.WarningFunctionWaits, "holds back an event: "+w.Text(),
			"handle the file all the same with `function run --now`, or drop the event; for all that wait, run",
			"function", "waiting", f.Name)
	case w.Cause.OfFile():
		add(admin.WarningFunctionWaits, "holds back an event: "+w.Text(),
			"complete that file, or drop the event; for all that wait, run", "function", "waiting", f.Name)
	case w.Cause == wait.Lock:
		add(admin.WarningFunctionWaits, "holds back an event: "+w.Text(),
			"close the file there, or let the function's program open it read-only; for all that wait, run",
			"function", "waiting", f.Name)
	default:
		add(admin.WarningFunctionWaits, "keeps putting off an event", "to see why, run", "function", "waiting", f.Name)
	}
}

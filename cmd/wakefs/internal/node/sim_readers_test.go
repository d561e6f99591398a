//go:build sim

package node

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// This file compares what each command and page says about the desk with its model.

// onAnyNode repeats a request until it succeeds.
func (d *desk) onAnyNode(what string, request func(*process, *wire.Admin) error) {
	rng := split(d.rng)
	d.until(what, func() error {
		p := d.anyNode(rng)
		if p == nil {
			return errors.New("no node is running")
		}
		socket := admin.Dial(admin.Socket(p.dir))
		defer socket.Close()
		return request(p, socket)
	})
}

// settledStates returns the list of `function files` once no file waits.
func (d *desk) settledStates(role string) (states fileStates) {
	rng := split(d.rng)
	d.until("no file waits for "+role, func() error {
		states = d.statesOf(rng, role)
		if slices.Contains(slices.Collect(maps.Values(states)), fs.FileWaiting) {
			return fmt.Errorf("the states are %v", states)
		}
		return nil
	})
	return states
}

func (d *desk) askFolder(q admin.FolderRequest) (found admin.FolderOutcomes) {
	d.onAnyNode("the folder "+string(q.Folder)+" is read", func(p *process, socket *wire.Admin) (err error) {
		found, err = admin.ShowFolder.Call(p.ctx, socket, q)
		return err
	})
	return found
}

func (d *desk) askEveryReader() {
	for _, role := range deskRoles {
		want := make(fileStates)
		for _, l := range d.letters {
			if l.path != "" {
				want[l.path] = l.states[role]
			}
		}
		if got := d.settledStates(role); !maps.Equal(got, want) {
			d.fatalf("`function files %s` says %v, want %v", role, got, want)
		}
	}

	for _, l := range d.letters {
		if l.path != "" {
			d.askAbout(l, l.path, false)
		}
		if l.isLatest {
			d.askAbout(l, l.sentTo, true)
		}
	}
	d.askForNeedyFiles()
	d.askForAlarms()
}

// askAbout asks as a file's page does, or as `function why` and `function wait --file` do.
func (d *desk) askAbout(l *letter, p string, related bool) {
	got := make(map[string]fs.FileState)
	q := admin.FolderRequest{Folder: []byte(path.Dir(p)), Names: [][]byte{[]byte(path.Base(p))}, Related: related}
	var found []admin.Outcome
	// `function files` does not list a deleted file that waits.
	d.until("the calls for "+p+" end", func() error {
		found = d.askFolder(q).Files
		if l.path == "" && slices.ContainsFunc(found, func(o admin.Outcome) bool { return o.State == fs.FileWaiting }) {
			return fmt.Errorf("the outcomes are %+v", found)
		}
		return nil
	})

	for _, o := range found {
		got[o.Function] = o.State
		if o.Gone != (l.path == "") || (!o.Gone && o.Path != l.path) {
			d.fatalf("%s has found the file of %s at %s (gone: %v), want %q", o.Function, p, o.Path, o.Gone, l.path)
		}
	}
	if !maps.Equal(got, l.states) {
		d.fatalf("the states of %s at %s are %v, want %v", l.content, p, got, l.states)
	}
}

// askForNeedyFiles asks as a folder's list does, in small steps.
func (d *desk) askForNeedyFiles() {
	var got, want []string
	q := admin.FolderRequest{Folder: []byte("/desk"), Deep: true, Step: 10 + d.rng.IntN(20)}
	for more := true; more; {
		found := d.askFolder(q)
		for _, o := range found.Files {
			got = append(got, fmt.Sprint(o.Path, " ", o.Function, " ", o.State))
		}
		q.After, more = found.Next, found.Next != nil
	}

	for _, l := range d.letters {
		for role, state := range l.states {
			if l.path != "" && state.NeedsPerson() {
				want = append(want, fmt.Sprint(l.path, " ", role, " ", state))
			}
		}
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		d.fatalf("the files that need attention are %q, want %q", got, want)
	}
}

// askForAlarms asks the list, the status and the console's overview. The dead letter of a deleted
// file ends a moment after the file.
func (d *desk) askForAlarms() {
	failed, rejected := uint64(0), 0
	for _, l := range d.letters {
		if l.path != "" && l.states["clerk"] == fs.FileFailed {
			failed++
		}
		if l.path != "" && l.states["clerk"] == fs.FileRejected {
			rejected++
		}
	}

	d.onAnyNode("the alarms of clerk agree with its files", func(p *process, socket *wire.Admin) error {
		list, err := admin.ListFunctions.Call(p.ctx, socket, admin.None{})
		activity, activityErr := admin.ListActivity.Call(p.ctx, socket, admin.None{})
		status, statusErr := admin.GetStatus.Call(p.ctx, socket, admin.None{})
		if err := errors.Join(err, activityErr, statusErr); err != nil {
			return err
		}

		if row := list[slices.IndexFunc(list, func(f admin.Function) bool { return f.Name == "viewer" })]; row.Lost != d.lost {
			return fmt.Errorf("viewer has lost %d files, and its row says %d", d.lost, row.Lost)
		}

		row := list[slices.IndexFunc(list, func(f admin.Function) bool { return f.Name == "clerk" })]
		inConsole := slices.ContainsFunc(activity, func(a admin.Activity) bool { return a.Name == "clerk" && a.NeedsPerson })
		inStatus := slices.ContainsFunc(status.Attention, func(p admin.Problem) bool { return p.Function == "clerk" })
		rejects := row.RejectedInARow >= fs.RejectionsToAlarm

		want := failed > 0 || rejects
		if row.Dead != failed || (rejects && rejected == 0) || row.NeedsPerson() != want || inStatus != want || inConsole != want {
			return fmt.Errorf("with %d failed and %d rejected files, the status says %v, the console %v, and the list %+v",
				failed, rejected, inStatus, inConsole, row)
		}
		return nil
	})
}

// judgeReceipts compares the model with what the calls have written. No run may book a file twice.
func (d *desk) judgeReceipts() {
	for _, l := range d.letters {
		want := 0
		if l.states["clerk"] == fs.FileDone {
			want = 1
		}
		if got := d.successes("clerk", l); got != want {
			d.fatalf("%s is %s, and was booked %d times", strings.TrimPrefix(l.sentTo, deskIn), l.states["clerk"], got)
		}
	}
}

package console

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/picture"
	"github.com/wakefs/wakefs/fs/bytesize"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A mark is a snapshot on the time line.
type mark struct {
	admin.Snapshot
	At string // from the left, in percent
}

type historyData struct {
	admin.History
	Begin     time.Time // of the time line
	Marks     []mark
	TrashFrom string // where the undo records begin on it
	Snapshots part[admin.Snapshot]
	Quotas    part[admin.Quota]
}

func history(r *request) (reply, error) {
	d := new(historyData)
	p := &page{template: "history", Title: "History", Section: "history", Data: d}
	var err error
	if d.History, err = call(r, admin.ShowHistory, admin.None{}); err != nil || d.State == admin.HistoryNotStarted {
		return p, err
	}
	list, err := call(r, admin.ListSnapshots, admin.None{})
	if err != nil {
		return nil, err
	}
	slices.Reverse(list)
	d.drawTimeLine(list, time.Now())
	quotas, err := call(r, admin.Quotas, admin.QuotaRequest{})
	d.Snapshots, d.Quotas = paginate(r, "snapshots", list, 25), paginate(r, "quotas", quotas, 25)
	return p, err
}

// drawTimeLine gives each hundredth of the line at most one mark of each kind, the newest.
func (d *historyData) drawTimeLine(newestFirst []admin.Snapshot, now time.Time) {
	d.Begin = now.Add(-time.Hour)
	if !d.OldestRecord.IsZero() && d.OldestRecord.Before(d.Begin) {
		d.Begin = d.OldestRecord
	}
	if n := len(newestFirst); n > 0 && newestFirst[n-1].Taken.Before(d.Begin) {
		d.Begin = newestFirst[n-1].Taken
	}
	percent := func(t time.Time) string { return fmt.Sprintf("%.0f%%", picture.Place(t, d.Begin, now)) }
	if !d.OldestRecord.IsZero() {
		d.TrashFrom = percent(d.OldestRecord)
	}
	for _, s := range newestFirst {
		m := mark{s, percent(s.Taken)}
		if !slices.ContainsFunc(d.Marks, func(o mark) bool { return o.At == m.At && o.Automatic == m.Automatic }) {
			d.Marks = append(d.Marks, m)
		}
	}
}

func startHistory(r *request) (reply, error) {
	if !r.confirmed() {
		return r.ask("Turn history on?", question{
			Text:    []string{"Snapshots, the trash and undo use free space, and give way when it is short."},
			Command: "wakefs history on", Button: "Turn on", Back: "/history",
		}), nil
	}
	_, err := call(r, admin.SetHistory, admin.HistoryRequest{On: true})
	return done("/history", "History is on.", "wakefs history on"), err
}

func takeSnapshot(r *request) (reply, error) {
	name := r.field("name")
	if strings.Contains(name, "/") {
		return nil, invalid("the name of a snapshot cannot have a slash; use a hyphen instead")
	}
	_, err := call(r, admin.AddSnapshot, admin.SnapshotRequest{Name: []byte(name)})
	return done("/history", "Took the snapshot "+name+".", admin.CommandLine("snapshot", "add", name)), err
}

func deleteSnapshot(r *request) (reply, error) {
	name := r.field("name")
	command := admin.CommandLine("snapshot", "remove", name)
	if !r.confirmed() {
		return r.ask("Delete the snapshot "+name+"?", question{
			Text:    []string{"The versions of files that only this one snapshot has are gone for good."},
			Command: command, Button: "Delete", Danger: true, Back: "/history",
		}), nil
	}
	_, err := call(r, admin.RemoveSnapshot, admin.SnapshotRequest{Name: []byte(name)})
	return done("/history", "Deleted the snapshot "+name+". Its space is freed in the background.", command), err
}

func setQuota(r *request) (reply, error) {
	if r.field("folder") == "" {
		return nil, invalid("name the folder, such as /home/ada")
	}
	dir := path.Clean("/" + r.field("folder"))
	if r.field("remove") != "" {
		return r.liftQuota(dir)
	}
	q, args := admin.QuotaRequest{Path: []byte(dir)}, []string{"quota", "add", dir}
	if text := r.field("size"); text != "" {
		n, err := bytesize.ParseQuota(text)
		if err != nil {
			return nil, invalid("%v", err)
		}
		q.MaxBytes, args = &n, append(args, text)
	}
	if text := r.field("files"); text != "" {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 {
			return nil, invalid("%q is not a number of files", text)
		}
		q.MaxFiles, args = &n, append(args, "--files", text)
	}
	if q.MaxBytes == nil && q.MaxFiles == nil {
		return nil, invalid("give a size, a number of files, or both")
	}
	_, err := call(r, admin.Quotas, q)
	return done("/history", "The quota of "+dir+" is set.", admin.CommandLine(args...)), err
}

// liftQuota names the limits that it ends, so that they can be set again.
func (r *request) liftQuota(dir string) (reply, error) {
	quotas, err := r.quotasByPath()
	if err != nil {
		return nil, err
	}
	old := quotas[dir]
	if old == nil {
		return nil, missing("this folder has no quota; load the page again")
	}
	if err := r.expect("the quota of "+dir, sightOf(old.MaxBytes, old.MaxFiles)); err != nil {
		return nil, err
	}

	var limits []string
	if old.MaxBytes > 0 {
		limits = append(limits, size(old.MaxBytes))
	}
	if old.MaxFiles > 0 {
		limits = append(limits, count(old.MaxFiles, "file"))
	}
	limit, command := cmp.Or(strings.Join(limits, " and "), "none"), admin.CommandLine("quota", "remove", dir)
	if !r.confirmed() {
		return r.ask("Lift the quota of "+dir+"?", question{
			Text: []string{"Its limit is " + limit + "."}, Command: command, Button: "Lift", Danger: true, Back: "/history",
		}), nil
	}
	_, err = call(r, admin.Quotas, admin.QuotaRequest{Path: []byte(dir), Remove: true})
	return done("/history", dir+" has no quota any more. Its limit was "+limit+".", command), err
}

// CutShort reports whether history has given way within the last day.
func (d *historyData) CutShort() bool { return time.Since(d.GaveWay) < 24*time.Hour }

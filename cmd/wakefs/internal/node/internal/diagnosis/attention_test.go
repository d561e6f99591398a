package diagnosis

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestAttention(t *testing.T) {
	function := func(fn admin.Function) func(*Facts) {
		fn.Name = "f"
		return func(f *Facts) { f.Functions = []admin.Function{fn} }
	}
	space := func(free uint64) func(*Facts) {
		return func(f *Facts) { f.Status.Capacity, f.Status.Free = 1000, free }
	}
	local := func(l Local) func(*Facts) {
		return func(f *Facts) { f.Nodes[1].Local = l }
	}
	certificate := func(from, until int) func(*Facts) { // in days from Facts.Now
		valid := Validity{time.Time{}.AddDate(0, 0, from), time.Time{}.AddDate(0, 0, until)}
		return local(Local{Certificates: map[string]Validity{"--s3-cert": valid}})
	}
	quota := func(q admin.Quota) func(*Facts) {
		q.Path = "/a"
		return func(f *Facts) { f.Quotas = []admin.Quota{q} }
	}
	failed := &admin.Pace{Pace: funcapi.Pace{Last: funcapi.ResultFailed}}

	for _, c := range []struct {
		name string
		harm func(*Facts)
		ids  string
	}{
		{"a tenth is free", space(100), ""},
		{"less is free", space(99), "space-low"},
		{"nothing is free", space(0), "space-low"},
		{"a backlog", function(admin.Function{Backlog: 9}), ""},
		{"a retry", function(admin.Function{Backlog: 1, Pace: failed}), "function-fails/f"},
		{"a retry that was dropped", function(admin.Function{Pace: failed}), ""},
		{"a dead letter", function(admin.Function{Dead: 1, Backlog: 1, Pace: failed}), "function-fails/f"},
		{"its own problems", function(admin.Function{Problems: []funcapi.Problem{{Name: "login", Text: "a password"}, {Name: "files"}}}),
			"function-problem/f/login function-problem/f/files"},
		{"an old sample", function(admin.Function{Recall: &admin.Recall{Sample: "fetch"}}), "function-recalled/f"},
		{"a refusal", function(admin.Function{Refused: "a password", Dead: 1}), "function-fails/f function-refused/f"},
		{"no node", function(admin.Function{WaitsFor: waitsFor(wait.Grant, "", "start one")}), "function-waits/f"},
		{"no server", function(admin.Function{WaitsFor: waitsFor(wait.Outage, "", "it is busy")}), "function-waits/f"},
		{"a short wait", function(admin.Function{Postponed: 60}), ""},
		{"a long wait", function(admin.Function{Postponed: 3600}), "function-waits/f"},
		{"its own reason", function(admin.Function{Postponed: 3600, WaitsFor: waitsFor(wait.Function, "", "a password")}), "function-waits/f"},
		{"a node that has not said", func(f *Facts) { f.Nodes[0].AllowedHTTP, f.Nodes[1].AllowedHTTP = "a", "a" }, ""},
		{"other requests", func(f *Facts) { f.Nodes[0].AllowedHTTP, f.Nodes[1].AllowedHTTP = "a", "b" }, "http-differs"},
		{"no script", function(admin.Function{Missing: true, Backlog: 1}), "function-waits/f"},
		{"no script and no events", function(admin.Function{Missing: true, WaitsFor: waitsFor(wait.Grant, "", "start one")}), ""},
		{"disabled", function(admin.Function{State: admin.StateDisabled, Backlog: 1, WaitsFor: waitsFor(wait.Grant, "", "x"), Pace: failed}), ""},
		{"no list", func(f *Facts) { f.FunctionsErr = errors.New("timeout") }, "functions-unknown"},
		{"no sandbox here", func(f *Facts) { f.Nodes[0].Local.Sandbox = "x" }, "no-sandbox"},
		{"no sandbox there", local(Local{Sandbox: "x"}), "no-sandbox/id1"},
		{"no program there", local(Local{Missing: []admin.MissingProgram{{Name: "sh"}}}), "no-program/id1/sh"},
		{"an ended task", local(Local{Tasks: map[string]string{"s3": "x"}}), "task-fails/id1/s3"},
		{"unpublished scripts", local(Local{Publisher: "x"}), "task-fails/id1/triggers"},
		{"unseen writers", local(Local{UnseenWriters: "x"}), "writers-unseen/id1"},
		{"corruption", local(Local{Corrupt: map[fs.ServerID]int64{1: 2, 2: 3}}), "disk-corrupts/id1/2"},
		{"a certificate before its renewal", certificate(-60, 30), ""},
		{"a short one before its renewal", certificate(-4, 2), ""},
		{"one that was not renewed", certificate(-77, 13), "certificate-expires/id1/s3-cert"},
		{"one that has expired", certificate(-91, -1), "certificate-expires/id1/s3-cert"},
		{"room in a quota", quota(admin.Quota{Bytes: 90, MaxBytes: 100, Files: 5}), ""},
		{"few bytes left", quota(admin.Quota{Bytes: 91, MaxBytes: 100}), "quota-low/%2Fa"},
		{"no file left", quota(admin.Quota{Files: 3, MaxFiles: 3}), "quota-low/%2Fa"},
		{"no list of quotas", func(f *Facts) { f.QuotasErr = errors.New("timeout") }, "quota-low"},
		{"a failed upload", func(f *Facts) { f.Status.Offsite = &admin.Offsite{Error: "timeout"} }, ""},
		{"problems come first", func(f *Facts) {
			space(1)(f)
			f.Nodes[1].BadDisks = []Disk{{3, "gone"}, {4, "gone"}}
		}, "disk-failed/id1/3 disk-failed/id1/4 space-low"},
	} {
		f := cluster("leads votes votes")
		c.harm(&f)
		f.Status.Problems = Problems(f)

		var ids []string
		for _, p := range Attention(f) {
			ids = append(ids, p.ID)
			if p.Advice == "" || strings.Contains(p.String(), "a password") {
				t.Errorf("%s: %v", c.name, p)
			}
		}
		if got := strings.Join(ids, " "); got != c.ids {
			t.Errorf("%s: got %q, want %q", c.name, got, c.ids)
		}
	}
}

func waitsFor(cause wait.Cause, path, detail string) []wait.Wait {
	return []wait.Wait{{Reason: wait.Reason{Cause: cause, Path: path, Detail: detail}}}
}

func TestAttentionToFiles(t *testing.T) {
	const mate = `it waits for "/in/a.dbf" to arrive`
	const half = `it waits until "/in/a.dbf" is written again, which is unfinished: cp was killed`
	const lock = `"/app.db" is in use on a mount; the call waits until that has closed or unlocked it`
	for want, function := range map[string]admin.Function{
		"an event: " + mate: {Postponed: 900, WaitsFor: waitsFor(wait.MissingFile, "/in/a.dbf", "")},
		"an event: " + lock: {Postponed: 900, WaitsFor: waitsFor(wait.Lock, "/app.db", "")},
		"an event: " + half: {Postponed: 1, WaitsFor: waitsFor(wait.UnfinishedFile, "/in/a.dbf", "cp was killed")},
		"1 unfinished file": {Dead: 1, Unfinished: 1},
		"2 unfinished files, and has 1 more dead letter": {Dead: 3, Unfinished: 2},
	} {
		function.Name = "f"
		f := cluster("leads votes votes")
		f.Functions = []admin.Function{function}

		if got := Attention(f); len(got) != 1 || got[0].What != "function f holds back "+want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

package wrap

import (
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
)

func TestEvery(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TZ", "Europe/Berlin")
	for _, c := range []struct {
		o    Options
		want string // the schedule, or a part of the error
	}{
		{Options{Every: "0 3 * * *"}, "0 3 * * * Europe/Berlin"},
		{Options{Every: "@daily"}, "@daily Europe/Berlin"},
		{Options{Every: "0 3 * * * Asia/Tokyo"}, "0 3 * * * Asia/Tokyo"},
		{Options{Every: "CRON_TZ=Asia/Tokyo 0 3 * * *"}, "0 3 * * * Asia/Tokyo"},
		{Options{Every: "10m"}, "@every 10m"},
		{Options{Every: "0 3 15-21 * */7"}, "cron only if both match"},
		{Options{Every: "nightly"}, "is not a valid schedule"},
		{Options{Every: "@daily", Settle: time.Minute}, "does not go with --settle"},
	} {
		o := c.o
		o.Name, o.In, o.Out, o.Match, o.Command = "job", "/in", "/out", "*.log", []string{"ls", "{file}"}
		f, err := New(o)
		if err != nil {
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("--every %s: %v", o.Every, err)
			}
			continue
		}

		spec, err := script.Parse(o.Name, f.Files)
		if err != nil {
			t.Fatal(err)
		}
		if spec.Every != c.want || len(spec.Rules) != 1 || !spec.Rules[0].IsPass() {
			t.Errorf("--every %s: got the schedule %q and %d rules", o.Every, spec.Every, len(spec.Rules))
		}
	}
}

func TestZoneOfSchedule(t *testing.T) {
	t.Chdir(t.TempDir())
	for zone, want := range map[string]string{
		"JST-9": "Etc/GMT-9", "<-03>3": "Etc/GMT+3", "posix/Europe/Berlin": "Europe/Berlin",
		":/usr/share/zoneinfo/posix/Asia/Tokyo": "Asia/Tokyo", "CET-1CEST,M3.5.0,M10.5.0/3": "the terminal has TZ=",
	} {
		t.Setenv("TZ", zone)
		f, err := New(Options{Name: "job", In: "/in", Out: "/out", Match: "*", Every: "@daily", Command: []string{"ls", "{file}"}})
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("TZ=%s: %v", zone, err)
			}
			continue
		}

		if spec, err := script.Parse("job", f.Files); err != nil || spec.Every != "@daily "+want {
			t.Errorf("TZ=%s: %+v, %v", zone, spec, err)
		}
	}
}

func TestScheduleRunsOnceWithoutAPlaceholderForAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		o    Options
		want string // once, each, or a part of the error
	}{
		{Options{Every: "@daily", Command: []string{"ls", "{out}", "{due}"}}, "once"},
		{Options{Every: "@daily", Command: []string{"ls"}, Stdout: "{due}.txt"}, "once"},
		{Options{Every: "@daily", Command: []string{"ls", "{dir}"}}, "each"},
		{Options{Every: "@daily", Command: []string{"ls"}, Env: []string{"F={file}"}}, "each"},
		{Options{Every: "@daily", Command: []string{"ls"}, Done: "/done"}, "runs it once, without"},
		{Options{Every: "@daily", Command: []string{"ls", "{file}", "{due}"}}, "is the time of a scheduled run"},
		{Options{Command: []string{"ls", "{due}"}}, "is the time of a scheduled run"},
	} {
		o := c.o
		o.Name, o.In, o.Out, o.Match = "job", "/in", "/out", "*"
		f, err := New(o)
		if err != nil {
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v: %v", c.o, err)
			}
			continue
		}

		spec, err := script.Parse(o.Name, f.Files)
		if err != nil || (len(spec.Rules) == 0) != (c.want == "once") || f.Warnings != nil {
			t.Errorf("%+v: %v, %q\n%s", c.o, err, f.Warnings, f.Files["job.go"])
		}
	}
}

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

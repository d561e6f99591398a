package script

import (
	"strings"
	"testing"
	"time"
)

func TestScheduleWhenClocksChange(t *testing.T) {
	for _, tt := range []struct{ schedule, base, runs string }{
		{"0 7 * * * Europe/Berlin", "2026-03-28T00:00", "03-28T06:00 03-29T05:00 03-30T05:00"},
		{"30 2 * * * Europe/Berlin", "2026-03-28T00:00", "03-28T01:30 03-29T01:00 03-30T00:30"},
		{"30 2 * * * Europe/Berlin", "2026-10-24T00:00", "10-24T00:30 10-25T00:30 10-26T01:30"},
		{"30 2 * * * Europe/Berlin", "2026-10-25T01:10", "10-26T01:30"}, // from within the repeated hour
		{"0 2,3 * * * Europe/Berlin", "2026-03-28T12:00", "03-29T01:00 03-30T00:00"},
		{"0 3 * * * Europe/Berlin", "2026-10-24T12:00", "10-25T02:00 10-26T02:00"},
		{"30 * * * * Europe/Berlin", "2026-10-25T00:00", "10-25T00:30 10-25T01:30 10-25T02:30"},
		{"30 * * * * Europe/Berlin", "2026-03-29T00:00", "03-29T00:30 03-29T01:30 03-29T02:30"},
		{"@daily Asia/Kolkata", "2026-01-01T00:00", "01-01T18:30 01-02T18:30"},
		{"0 0 29 2 * America/New_York", "2026-01-01T00:00", "02-29T05:00 02-29T05:00"},
	} {
		s, err := ParseSchedule(tt.schedule)
		if err != nil {
			t.Fatalf("%s: %v", tt.schedule, err)
		}
		at, err := time.Parse("2006-01-02T15:04", tt.base)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range strings.Fields(tt.runs) {
			next := s.Next(at)
			if got := next.Format("01-02T15:04"); got != want || !s.Due(at, next.Add(time.Minute)).Equal(next) {
				t.Errorf("%s: after %v comes %s, want %s", tt.schedule, at, got, want)
			}
			at = next
		}
	}
}

// A daily schedule runs on each day of the zone's calendar, once. The zones change their clocks at
// midnight, by half an hour and by two hours. In the later leap year they follow a rule, not a
// table.
func TestDailyScheduleRunsOnEachDay(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/Santiago", "America/Havana", "Australia/Lord_Howe", "Antarctica/Troll"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, times := range []string{"0 0", "30 0", "45 1", "0 2", "15 2", "0 3", "30 23"} {
			s, err := ParseSchedule(times + " * * * " + name)
			if err != nil {
				t.Fatal(err)
			}
			for _, year := range []int{2026, 2040} {
				at := time.Date(year, 1, 1, 0, 0, 0, -1, zone)
				for day := 1; day < 400; day++ {
					at = s.Next(at)
					want := time.Date(year, 1, day, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
					if at.In(zone).Format(time.DateOnly) != want {
						t.Fatalf("%s in %s: the run for %s is at %v", times, name, want, at.In(zone))
					}
				}
			}
		}
	}
}

func TestTimeZoneInDirective(t *testing.T) {
	const want = "0 7 * * * Europe/Berlin"
	for _, src := range []string{
		`//wake:every "0 7 * * * Europe/Berlin"` + body,
		`//wake:every "0 7 * * *" Europe/Berlin` + body,
		`//wake:every 0 7 * * * Europe/Berlin` + body,
		`//wake:every CRON_TZ=Europe/Berlin 0 7 * * *` + body,
		"//wake:every ${When}" + body + "//wake:param schedule\nvar When = `" + want + "`",
		`//wake:every "0 7 * * * ${Zone}"` + body + "//wake:param\nvar Zone = `Europe/Berlin`",
	} {
		if spec, err := Parse("s", one(src)); err != nil || spec.Every != want {
			t.Errorf("%v: %s", err, src)
		}
	}

	for schedule, message := range map[string]string{
		"0 7 * * * Europe/Berlim":  `unknown time zone "Europe/Berlim"; give its IANA name`,
		"0 7 * * * Local":          "unknown time zone",
		"0 7 * * * localtime":      "unknown time zone",
		"0 7 * * * +02:00":         "unknown time zone",
		"@every 24h Europe/Berlin": "takes no time zone",
		"0 0 7 * * *":              "5 fields",
	} {
		if _, err := ParseSchedule(schedule); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("%s: %v", schedule, err)
		}
	}
}

package script

import (
	"strings"
	"testing"
	"time"
)

func TestSchedulesOfACrontab(t *testing.T) {
	monday := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"0 7 * * 7":                       "Sun07",
		"0 7 * * 3,7":                     "Wed07 Sun07",
		"0 7 * * 5-7":                     "Fri07 Sat07 Sun07",
		"0 7 * * 1-7/3":                   "Mon07 Thu07 Sun07",
		"0 7 * * 2-7/2":                   "Tue07 Thu07 Sat07",
		"CRON_TZ=Europe/Berlin 0 7 * * 7": "Sun06",
		"TZ=Asia/Tokyo @weekly":           "Sat15",
	} {
		s, err := ParseSchedule(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}

		var week []string
		for at := s.Next(monday); at.Before(monday.AddDate(0, 0, 7)); at = s.Next(at) {
			week = append(week, at.UTC().Format("Mon15"))
		}
		if got := strings.Join(week, " "); got != want {
			t.Errorf("%s runs at %s, want %s", text, got, want)
		}
	}

	for _, text := range []string{"TZ=UTC", "TZ=UTC TZ=UTC", "TZ=Local @daily", "0 7 * * 8", "0 7 * * 1-7/0"} {
		if _, err := ParseSchedule(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestCrontabHint(t *testing.T) {
	for schedule, differs := range map[string]bool{
		"0 3 15-21 * */7": true, "0 3 */2 * 2": true, "CRON_TZ=Europe/Berlin 0 3 */2 * */2": true,
		"0 3 */2 * *": false, "0 3 * * */2": false, "*/5 * 1 * 1": false, "0 3 1-31/2 * 2": false, "@daily": false,
	} {
		if hint := CrontabHint(schedule); (hint != "") != differs {
			t.Errorf("%s: %q", schedule, hint)
		}
	}
}

package script

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // for machines without zoneinfo; workers have it anyway
	"unicode"

	"github.com/robfig/cron/v3"
)

// cutZone splits the text of a schedule into its times and its time zone, which may be empty.
func cutZone(text string) (times, zone string) {
	fields := strings.Fields(text)
	want := 5
	if strings.HasPrefix(text, "@every ") {
		want = 2
	} else if strings.HasPrefix(text, "@") {
		want = 1
	}

	// A sixth field of digits or * is meant for seconds or years, and gets the parser's error.
	if len(fields) != want+1 || strings.Trim(fields[want], "0123456789*?/,-") == "" {
		return text, ""
	}
	return strings.Join(fields[:want], " "), fields[want]
}

// loadZone returns the time zone with an IANA name. It refuses those that only some machines have,
// or that differ among them: Local, and files such as localtime and posix/Europe/Berlin.
func loadZone(name string) (*time.Location, error) {
	if strings.Contains(name, "*") {
		return nil, fmt.Errorf("a glob must start with /, the root of the file system; did you mean %q?", "/"+name)
	}

	zone, err := time.LoadLocation(name)
	if err != nil || name == "Local" || !unicode.IsUpper(rune(name[0])) {
		return nil, fmt.Errorf("unknown time zone %q; give its IANA name, such as Europe/Berlin or America/New_York", name)
	}
	return zone, nil
}

// zoned is a cron schedule by the clocks of a time zone.
//
// When the clocks change, a time that they skip runs at the change, and one that they repeat runs
// only the first time. A schedule for all hours of the day just follows the clocks, so its
// intervals stay the same. Package cron would omit the former, and run the latter twice.
type zoned struct {
	spec *cron.SpecSchedule // applied to clock readings, written as times in UTC
	zone *time.Location
}

// allHours has the bits of cron.SpecSchedule.Hour for 0 to 23.
const allHours = 1<<24 - 1

// Next implements cron.Schedule. It searches one period of constant offset after the other.
func (z zoned) Next(after time.Time) time.Time {
	once := z.spec.Hour&allHours != allHours
	for within := after; ; {
		start, end := z.period(within)
		offset := z.offset(within)

		from := after.Add(offset)
		if once && !start.IsZero() {
			before := start.Add(-time.Nanosecond)
			if shown := before.Add(z.offset(before)); shown.After(from) {
				from = shown
			}
		}
		reading := z.spec.Next(from.UTC())
		if reading.IsZero() {
			return reading
		}

		if at := reading.Add(-offset); end.IsZero() || at.Before(end) {
			return at
		}
		if skipped := reading.Before(end.Add(z.offset(end))); skipped && once {
			return end.UTC()
		}
		within = end
		after = end.Add(-time.Nanosecond)
	}
}

// period returns a span around t in which the offset is constant. A zero time means no bound.
func (z zoned) period(t time.Time) (start, end time.Time) {
	start, end = t.In(z.zone).ZoneBounds()
	if !end.IsZero() && !end.After(t) { // package time ends a leap year a day early
		end = end.Add(24 * time.Hour)
	}
	return start, end
}

func (z zoned) offset(t time.Time) time.Duration {
	_, seconds := t.In(z.zone).Zone()
	return time.Duration(seconds) * time.Second
}

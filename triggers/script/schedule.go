package script

import (
	"errors"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// Schedule is the timetable of a trigger with //wake:every. It is immutable.
type Schedule struct{ cron cron.Schedule }

// minEvery is the shortest interval of a schedule.
const minEvery = time.Second

// ParseSchedule parses five cron fields (minute, hour, day of month, month, day of week), a name
// such as @hourly, @daily, @weekly, @monthly or @yearly, or @every with a duration. All but the
// last may be followed by the IANA name of a time zone, or preceded by CRON_TZ= and that name. They
// are in UTC otherwise.
func ParseSchedule(text string) (Schedule, error) {
	text = fromCrontab(text)
	if strings.HasPrefix(text, "TZ=") || strings.HasPrefix(text, "CRON_TZ=") {
		return Schedule{}, errors.New(`times must follow the zone, as in "CRON_TZ=Europe/Berlin 0 7 * * *"`)
	}

	text, zoneName := cutZone(text)
	if _, err := time.ParseDuration(text); err == nil {
		return Schedule{}, errors.New("write @every " + text)
	}
	if every, ok := strings.CutPrefix(text, "@every "); ok {
		d, err := time.ParseDuration(strings.TrimSpace(every))
		if err != nil || d < minEvery || d%time.Second != 0 {
			return Schedule{}, errors.New("@every takes a duration of whole seconds, such as 30s or 1h30m")
		}
	}
	s, err := cron.ParseStandard(text)
	if err != nil {
		return Schedule{}, err
	}
	if s.Next(time.Unix(0, 0).UTC()).IsZero() {
		return Schedule{}, errors.New("no date matches it")
	}
	if zoneName == "" {
		return Schedule{s}, nil
	}

	spec, ok := s.(*cron.SpecSchedule)
	if !ok {
		return Schedule{}, errors.New("@every counts elapsed time, so it takes no time zone; " +
			`for a time of day, write five fields, as in "0 7 * * * Europe/Berlin"`)
	}
	zone, err := loadZone(zoneName)
	if err != nil {
		return Schedule{}, err
	}
	return Schedule{zoned{spec, zone}}, nil
}

// Next returns the first scheduled time after base. For @every, base must itself be a scheduled
// time.
func (s Schedule) Next(base time.Time) time.Time { return s.cron.Next(base.UTC()) }

// Due returns the last scheduled time after base and not after now, or zero if there is none. A
// caller that missed several times thus catches up with a single run.
func (s Schedule) Due(base, now time.Time) time.Time {
	base, now = base.UTC(), now.UTC()
	first := s.Next(base)
	if first.IsZero() || first.After(now) {
		return time.Time{}
	}
	if c, ok := s.cron.(cron.ConstantDelaySchedule); ok {
		return first.Add(now.Sub(first) / c.Delay * c.Delay)
	}
	// Double a window that ends at now until it contains a scheduled time, so that few times remain
	// to step through.
	due := first
	for w := time.Minute; now.Add(-w).After(first); w *= 2 {
		if at := s.Next(now.Add(-w)); !at.IsZero() && !at.After(now) {
			due = at
			break
		}
	}
	for next := s.Next(due); !next.IsZero() && !next.After(now); next = s.Next(next) {
		due = next
	}
	return due
}

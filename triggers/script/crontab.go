package script

import (
	"fmt"
	"strconv"
	"strings"
)

// fromCrontab rewrites what a crontab accepts and the cron package does not: a time zone in front,
// and 7 for Sunday. It returns any other text as it is.
func fromCrontab(text string) string {
	const dayOfWeek = 4
	fields := strings.Fields(text)
	if len(fields) < 2 {
		return text
	}

	if name, zone, _ := strings.Cut(fields[0], "="); name == "TZ" || name == "CRON_TZ" {
		fields = append(fields[1:], zone)
		text = strings.Join(fields, " ")
	}
	if len(fields) <= dayOfWeek {
		return text
	}

	items := strings.Split(fields[dayOfWeek], ",")
	for i := range items {
		items[i] = withSundayAsZero(items[i])
	}
	if days := strings.Join(items, ","); days != fields[dayOfWeek] {
		fields[dayOfWeek] = days
		text = strings.Join(fields, " ")
	}
	return text
}

// CrontabHint says so if a schedule runs on other days than in a crontab, or returns "". There, a
// day must match both fields if either begins with a star. Here, a step such as */2 takes that
// away.
func CrontabHint(schedule string) string {
	const dayOfMonth, dayOfWeek = 2, 4
	fields := strings.Fields(fromCrontab(schedule))
	if len(fields) <= dayOfWeek {
		return ""
	}

	day, weekday := fields[dayOfMonth], fields[dayOfWeek]
	isAll := func(field string) bool { return field == "*" || field == "?" || field == "*/1" }
	hasStep := strings.HasPrefix(day, "*/") || strings.HasPrefix(weekday, "*/")
	if !hasStep || isAll(day) || isAll(weekday) {
		return ""
	}
	return fmt.Sprintf("wakefs runs this schedule on each day that matches %s or the weekday %s, and cron only if both match; "+
		"for the first, write the star as a range, such as 1-31/2 or 0-6/2; "+
		"for the second, make the weekday *, and test for it in the script", day, weekday)
}

// withSundayAsZero lists the days of 7, or of a range such as 5-7 or 1-7/2.
func withSundayAsZero(item string) string {
	if item == "7" {
		return "0"
	}

	span, every, stepped := strings.Cut(item, "/")
	if !stepped {
		every = "1"
	}
	from, toSunday := strings.CutSuffix(span, "-7")
	first, badFirst := strconv.ParseUint(from, 10, 3)
	step, badStep := strconv.ParseUint(every, 10, 3)
	if !toSunday || badFirst != nil || badStep != nil || step == 0 {
		return item
	}

	var days []string
	for day := first; day <= 7; day += step {
		days = append(days, strconv.FormatUint(day%7, 10))
	}
	return strings.Join(days, ",")
}

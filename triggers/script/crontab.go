package script

import (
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

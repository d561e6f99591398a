package xlsx

import (
	"encoding/xml"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A format says what a number means. A date is stored as a number of days, and only its cell's
// number format tells it from any other number.
type format uint8

const (
	asNumber   format = 0
	asDate     format = 1
	asTime     format = 2
	asDateTime        = asDate | asTime
	asDuration format = 4
	asDays     format = 8 // added to a date that shows a day without its month, as in d "d" h:mm
)

// readFormats returns the format of each style.
func (b *Book) readFormats() (formats []format, err error) {
	custom := map[string]format{}
	var ids []string
	section := "" // other lists have elements of the same names
	err = b.elements(b.styles, func(e *xml.StartElement) {
		switch name := e.Name.Local; {
		case name == "numFmts" || name == "cellXfs" || name == "cellStyleXfs" || name == "dxfs":
			section = name
		case name == "numFmt" && section == "numFmts":
			custom[attr(e, "numFmtId")] = parseFormat(attr(e, "formatCode"))
		case name == "xf" && section == "cellXfs":
			ids = append(ids, attr(e, "numFmtId"))
		}
	})
	for _, id := range ids {
		f, ok := custom[id]
		if !ok {
			n, _ := strconv.Atoi(id) // 0, the general format, if absent
			f = builtinFormat(n)
		}
		formats = append(formats, f)
	}
	return formats, err
}

// builtinFormat returns a format that ECMA-376 defines in part 1, 18.8.30. Those above 22 are for
// East Asian and Thai calendars, except 45 to 47.
func builtinFormat(id int) format {
	switch {
	case id == 22 || id == 77:
		return asDateTime
	case id == 46 || id == 79:
		return asDuration
	case id >= 18 && id <= 21, id == 32, id == 33, id == 45, id == 47, id == 75, id == 76, id == 78, id == 80:
		return asTime
	case id >= 14 && id <= 17, id >= 27 && id <= 36, id >= 50 && id <= 58, id >= 71 && id <= 74, id == 81:
		return asDate
	}
	return asNumber
}

var (
	// verbatim matches the parts of a format code that are shown as they are, or say nothing about
	// time.
	verbatim = regexp.MustCompile(`"[^"]*"|[\\_*].|general|am/pm|a/p`)
	brackets = regexp.MustCompile(`\[[^\]]*\]`) // a color, condition, currency or locale
	elapsed  = regexp.MustCompile(`\[(h+|m+|s+)\]`)
	minutes  = regexp.MustCompile(`h[^a-z]*m+|m+[^a-z]*s`) // any other m is the month
)

// parseFormat classifies a format code such as dd.mm.yyyy.
func parseFormat(code string) (f format) {
	code = verbatim.ReplaceAllString(strings.ToLower(code), "")
	if elapsed.MatchString(code) {
		return asDuration
	}
	code, _, _ = strings.Cut(brackets.ReplaceAllString(code, ""), ";")
	if strings.Contains(code, "#") || strings.Contains(code, "0") && !strings.Contains(code, "s.0") &&
		!strings.Contains(code, "s,0") { // digits, with a unit that is not quoted
		return asNumber
	}
	if strings.ContainsAny(code, "hs") {
		f |= asTime
	}
	code = minutes.ReplaceAllString(code, "")
	switch {
	case strings.ContainsAny(code, "ym") || strings.Contains(code, "ddd"): // the latter is a weekday
		f |= asDate
	case strings.Contains(code, "d"):
		f |= asDate | asDays
	}
	return f
}

// maxDays is above the number of 9999-12-31, the last date.
const maxDays = 2_958_466

// longestDuration tells a duration from a timestamp in a cell that shows no month, in days. As a
// date, it is in 1927.
const longestDuration = 10_000

const msPerDay = 86_400_000

// showing returns the format that shows all of a value in milliseconds, of which f may hide a part.
func (f format) showing(ms int64) format {
	switch {
	case f&asDays != 0 && ms < longestDuration*msPerDay:
		return asDuration
	case f&asDays != 0:
		return (f &^ asDays).showing(ms)
	case f == asDate && ms%msPerDay != 0, f == asTime && ms >= longestDuration*msPerDay:
		return asDateTime
	case f == asTime && (ms < 0 || ms >= msPerDay):
		return asDuration
	}
	return f
}

// apply returns a stored number as text: a date or time in ISO 8601, and any other number with the
// 15 digits that spreadsheets keep.
func (f format) apply(stored string, from1904 bool) string {
	v, err := strconv.ParseFloat(stored, 64)
	switch {
	case err != nil:
		return stored
	case f == asNumber || !(math.Abs(v) < maxDays):
		return number(stored, v)
	}
	ms := int64(math.Round(v * msPerDay))
	f = f.showing(ms)
	if f == asDuration {
		sign := ""
		if ms < 0 {
			sign, ms = "-", -ms
		}
		return fmt.Sprintf("%s%02d%s", sign, ms/3_600_000, time.UnixMilli(ms).UTC().Format(":04:05.999"))
	}
	epoch := time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC)
	if from1904 {
		epoch = time.Date(1904, 1, 1, 0, 0, 0, 0, time.UTC)
	} else if v >= 1 && v < 60 { // Excel counts a 29 February 1900
		epoch = epoch.AddDate(0, 0, 1)
	}
	layout := [...]string{asDate: time.DateOnly, asTime: "15:04:05.999", asDateTime: "2006-01-02T15:04:05.999"}[f]
	return time.UnixMilli(epoch.UnixMilli() + ms).UTC().Format(layout)
}

func number(stored string, v float64) string {
	if !strings.ContainsAny(stored, ".eE") { // an integer keeps all its digits
		return stored
	}
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'e', 14, 64), 64) // it was just formatted
	if size := math.Abs(v); size >= 1e21 || size < 1e-9 && size > 0 {
		return strconv.FormatFloat(v, 'g', -1, 64)
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

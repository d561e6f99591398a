package wake

import (
	"bufio"
	"io/fs"
	"strconv"
	"strings"
	"time"
)

// A LogLine is a parsed line of a log file.
type LogLine struct {
	// Time is in UTC; a timestamp without a zone is taken as UTC. A line without a timestamp has
	// the time of the previous line, or the zero time.
	Time time.Time
	// Level is "error" (or worse), "warning", "info", "debug", or "" if the line has none.
	Level string
	// Text is the line without its line ending, truncated to 64 KiB.
	Text string
	// First is true for the first line of the file that has a timestamp.
	First bool
}

// maxLogLine is the length in bytes to which EachLogLine truncates a line.
const maxLogLine = 64 << 10

// EachLogLine calls each for every line of a log file, with the line's time and level. It
// understands the formats of syslog, nginx, Apache, journald, Kubernetes and Go, the text and JSON
// output of slog and similar loggers, and any line that starts with a date such as 2026-01-02. In
// an access log, status 5xx is an error, 4xx is a warning, and other statuses have no level.
//
// Encodings, compression and errors from each are handled as in [Context.EachLine]. But a log
// records whatever others send, so a byte that is not text is no error. In UTF-8, it stays.
func (c *Context) EachLogLine(name string, each func(line LogLine) error) error {
	info, err := c.Stat(name) // for the year, which syslog omits
	if err != nil {
		return err
	}
	read := func(r *bufio.Reader) error {
		var last time.Time
		return lines(r, maxLogLine, func(_ int, b []byte) error {
			l := LogLine{Text: string(b)}
			if t, ok := logTime(l.Text, info.ModTime()); ok {
				l.First = last.IsZero()
				last = t
			}
			l.Time, l.Level = last, logLevel(l.Text)
			return each(l)
		})
	}
	return c.decode(name, func(_ source, r *bufio.Reader) error { return c.readText(r, true, read) })
}

// EachLogBlock is like [Context.EachLogLine], but passes up to 128 consecutive lines of the same
// hour, in a slice that it uses again. In a script, a call of each costs more than reading a line.
func (c *Context) EachLogBlock(name string, each func(lines []LogLine) error) error {
	var block []LogLine
	err := c.EachLogLine(name, func(line LogLine) error {
		isSameHour := len(block) == 0 || line.Time.Truncate(time.Hour).Equal(block[0].Time.Truncate(time.Hour))
		if len(block) == 128 || !isSameHour {
			full := block
			block = block[:0]
			if err := each(full); err != nil {
				return err
			}
		}
		block = append(block, line)
		return nil
	})
	if len(block) > 0 {
		if last := each(block); last != nil && last != fs.SkipAll {
			return last
		}
	}
	return err
}

// logTime finds the timestamp near the start of a line: a date followed by HH:MM. A line that
// starts with white space continues the previous line and has no timestamp.
func logTime(line string, written time.Time) (time.Time, bool) {
	if line == "" || line[0] == ' ' || line[0] == '\t' {
		return time.Time{}, false
	}
	head := line
	if line[0] == '{' {
		at, number := jsonTime(line)
		if number {
			return unixTime(at)
		}
		head = at
	}
	head = head[:min(len(head), 160)]
	for i := 2; i+3 <= len(head); i++ {
		if head[i] != ':' || !digits(head[i-2:i]) || !digits(head[i+1:i+3]) {
			continue
		}
		if day, ok := dateBefore(head[:i-2], head[i+3:], written); ok {
			clock := head[i-2 : i+3]
			if i+6 <= len(head) && head[i+3] == ':' && digits(head[i+4:i+6]) {
				clock = head[i-2 : i+6]
			}
			t, ok := atClock(day, clock)
			if len(clock) > len("15:04") || head[i-3] == 'T' { // 10:00-11:00 has no zone
				t = t.Add(-zone(head[i+3:]))
			}
			return t, ok
		}
	}
	return time.Time{}, false
}

func digits(s string) bool { return strings.TrimFunc(s, isDigit) == "" }

func isDigit(r rune) bool { return '0' <= r && r <= '9' }

func atClock(day time.Time, clock string) (time.Time, bool) {
	t, err := time.Parse("15:04:05"[:len(clock)], clock)
	return day.Add(time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute +
		time.Duration(t.Second())*time.Second), err == nil
}

// zone parses the time zone in s, the text after HH:MM, and returns its offset east of UTC. It
// accepts +02:00, +0200, +02 and zone names, and returns 0 if there is no zone.
func zone(s string) time.Duration {
	s = strings.TrimLeft(s, ":.,0123456789")
	rest := strings.TrimPrefix(s, " ")
	after := strings.TrimLeft(rest, "+-:0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ")
	rest = strings.TrimRight(strings.TrimSuffix(rest, after), ":")
	if hours, ok := zones[rest]; ok {
		return time.Duration(hours) * time.Hour
	}
	if rest == "" || rest[0] != '+' && rest[0] != '-' {
		return 0
	}
	for _, layout := range []string{"-07:00", "-0700", "-07"} {
		if len(layout) == len("-07") && s[0] == ' ' {
			break // too likely to be an unrelated number
		}
		if t, err := time.Parse(layout, rest); err == nil {
			_, seconds := t.Zone()
			return time.Duration(seconds) * time.Second
		}
	}
	return 0
}

// zones maps the zone names of email and of Europe to their hours east of UTC.
var zones = map[string]int{
	"EDT": -4, "EST": -5, "CDT": -5, "CST": -6, "MDT": -6, "MST": -7, "PDT": -7, "PST": -8,
	"WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3,
}

// klog parses the first word of a klog or glog line, such as E0102: a level letter, an optional
// year, the month and the day.
func klog(word string) (level int, date string, ok bool) {
	if len(word) != len("E0102") && len(word) != len("E20260102") || !digits(word[1:]) {
		return 0, "", false
	}
	level = strings.IndexByte("EWIF", word[0])
	return level % 3, word[1:], level >= 0
}

// dateBefore parses the date at the end of before, the text that precedes the time of day. If the
// date has no year, the year is taken from after, or else from the file's modification time.
func dateBefore(before, after string, written time.Time) (time.Time, bool) {
	if before == "" || strings.IndexByte("T :", before[len(before)-1]) < 0 {
		return time.Time{}, false
	}
	before = before[:len(before)-1]
	for _, layout := range []string{"2006-01-02", "2006/01/02", "02/Jan/2006", "02.01.2006"} {
		if len(before) >= len(layout) {
			if t, err := time.Parse(layout, before[len(before)-len(layout):]); err == nil {
				return t, true
			}
		}
	}
	if _, date, ok := klog(before); ok {
		if t, err := time.Parse("20060102", date); err == nil {
			return t, true
		}
		return inYear("0102", date, written)
	}
	if len(before) < 6 {
		return time.Time{}, false
	}
	date := before[len(before)-6:]
	// "Jan 2 10:00:00.123 UTC 2026]"
	for _, word := range strings.Fields(after[:min(len(after), 24)]) {
		if t, err := time.Parse("Jan _2 2006", date+" "+strings.Trim(word, "]:")); err == nil {
			return t, true
		}
	}
	return inYear("Jan _2", date, written)
}

// inYear parses a date without a year as the most recent such day before the log was written.
func inYear(layout, date string, written time.Time) (time.Time, bool) {
	t, err := time.Parse(layout+" 2006", date+" "+strconv.Itoa(written.Year()))
	if err != nil { // not a date, or February 29 of the previous year
		t, err = time.Parse(layout+" 2006", date+" "+strconv.Itoa(written.Year()-1))
	} else if t.After(written.AddDate(0, 0, 1)) {
		t = t.AddDate(-1, 0, 0)
	}
	return t, err == nil
}

// jsonTime returns the rest of a JSON line, starting at the value of its time field, and reports
// whether that value is a number.
func jsonTime(line string) (rest string, number bool) {
	for _, key := range []string{`"time":`, `"ts":`, `"@timestamp":`, `"timestamp":`, `"date":`, `"t":`} {
		if i := strings.Index(line, key); i >= 0 {
			rest = strings.TrimLeft(line[i+len(key):], " ")
			return rest, rest != "" && rest[0] >= '0' && rest[0] <= '9'
		}
	}
	return line, false
}

// unixTime parses a Unix time in seconds, milliseconds, microseconds or nanoseconds at the start of
// s.
func unixTime(s string) (time.Time, bool) {
	if end := strings.IndexAny(s, ",} "); end >= 0 {
		s = s[:end]
	}
	n, err := strconv.ParseFloat(s, 64)
	for n > 1e11 {
		n /= 1000
	}
	return time.Unix(int64(n), 0).UTC(), err == nil && n > 0
}

// levels lists the lowercase synonyms of each of levelNames.
var levels = [4][]string{
	{"error", "fatal", "panic", "critical", "crit", "alert", "emerg", "emergency", "severe", "err", "eror", "dpanic"},
	{"warning", "warn"},
	{"info", "notice"},
	{"debug", "trace"},
}

var levelNames = [4]string{"error", "warning", "info", "debug"}

// priorities maps the syslog severities, 0 to 7, to indexes of levelNames.
var priorities = [8]int{0, 0, 0, 0, 1, 2, 2, 3}

var levelOf = func() map[string]int {
	m := map[string]int{}
	for level, words := range levels {
		for _, word := range words {
			m[word] = level
		}
	}
	return m
}()

// logLevel finds a line's level in a field, a syslog priority, an HTTP status, brackets or an
// uppercase word.
func logLevel(line string) string {
	// a time of day follows
	if word, rest, _ := strings.Cut(line, " "); len(rest) > 2 && rest[2] == ':' {
		if level, _, ok := klog(word); ok {
			return levelNames[level]
		}
	}
	for _, key := range []string{"level", "severity", "lvl"} {
		if _, rest, ok := strings.Cut(line, key); ok && strings.IndexAny(rest, "\"=:") == 0 {
			if level, ok := namedLevel(strings.TrimLeft(rest, "\"=: ")); ok {
				return level
			}
		}
	}
	if line != "" && line[0] == '<' {
		priority, _, _ := strings.Cut(line[1:], ">")
		if n, err := strconv.Atoi(priority); err == nil && n < 192 {
			return levelNames[priorities[n%8]]
		}
	}
	if _, rest, ok := strings.Cut(line, `" `); ok && len(rest) > 3 && digits(rest[:3]) && rest[3] == ' ' {
		switch rest[0] {
		case '5':
			return "error"
		case '4':
			return "warning"
		}
		return ""
	}
	for _, inside, ok := strings.Cut(line, "["); ok; _, inside, ok = strings.Cut(inside, "[") {
		word, _, _ := strings.Cut(inside, "]")
		if level, ok := levelOf[strings.ToLower(word[strings.LastIndexByte(word, ':')+1:])]; ok {
			return levelNames[level]
		}
	}
	return wordLevel(line)
}

// namedLevel parses the value of a level field: a name, or a number as used by bunyan and pino.
func namedLevel(value string) (string, bool) {
	if end := strings.IndexAny(value, "\", }+-"); end >= 0 {
		value = value[:end]
	}
	if n, err := strconv.Atoi(value); err == nil && n >= 10 {
		return levelNames[min(3, max(0, 5-n/10))], true
	}
	level, ok := levelOf[strings.ToLower(value)]
	return levelNames[level], ok
}

// wordLevel finds the first level name that is in uppercase or is followed by a colon, as in
// "error: no space".
func wordLevel(line string) string {
	for i := range len(line) {
		candidates := levelWords[line[i]]
		if len(candidates) == 0 || i > 0 && isLetter(line[i-1]) {
			continue
		}
		for _, w := range candidates {
			if strings.HasPrefix(line[i:], w.text) {
				return w.level
			}
		}
	}
	return ""
}

type levelWord struct{ text, level string }

// levelWords has what wordLevel looks for, by the first byte.
var levelWords = func() (byFirst [256][]levelWord) {
	for level, words := range levels {
		for _, word := range words {
			for _, text := range []string{strings.ToUpper(word), word + ":"} {
				byFirst[text[0]] = append(byFirst[text[0]], levelWord{text, levelNames[level]})
			}
		}
	}
	return byFirst
}()

func isLetter(b byte) bool { return b|0x20 >= 'a' && b|0x20 <= 'z' }

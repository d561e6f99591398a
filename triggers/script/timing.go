package script

import (
	"go/token"
	"slices"
	"strings"
	"time"
)

// The directives that control the timing, order and batching of events.

// maxBatch limits the events in one call.
const maxBatch = 1000

// duration parses a directive's argument as a duration.
func (d *directives) duration(a word) (time.Duration, bool) {
	v, err := parseDuration(a.text)
	if err != nil {
		d.errorf(a.pos, "%v", err)
	}
	return v, err == nil
}

func (d *directives) settle(pos token.Pos, args []word) {
	if len(args) != 1 {
		d.errorf(pos, "usage: //wake:settle DURATION, such as 2s")
		return
	}
	if v, ok := d.duration(args[0]); ok && d.once(pos, "settle") {
		d.spec.Settle = v
	}
}

// every parses the rest of the line, as a schedule. Quotes may enclose it, with or without its
// time zone.
func (d *directives) every(pos token.Pos, args []word, text string) {
	if len(args) == 0 {
		d.errorf(pos, "usage: //wake:every \"MINUTE HOUR DAY MONTH WEEKDAY [ZONE]\", or @hourly, or 30s")
		return
	}
	rest := text[args[0].pos-pos:]
	if quoted, after, closed := strings.Cut(rest[1:], `"`); rest[0] == '"' && closed {
		rest = quoted + after
	}
	rest = strings.TrimRight(d.expand("every", word{rest, args[0].pos}), " ") // a zone may be optional
	rest = spellOutInterval(rest)
	if _, err := ParseSchedule(rest); err != nil {
		d.errorf(args[0].pos, "%q is not a valid schedule: %v", rest, err)
		return
	}
	if d.once(pos, "every") {
		d.spec.Every = fromCrontab(rest) // in the form that earlier releases know
	}
}

// spellOutInterval turns a plain duration into the schedule that all releases know.
func spellOutInterval(schedule string) string {
	if _, err := time.ParseDuration(schedule); err == nil {
		return "@every " + schedule
	}
	return schedule
}

func (d *directives) batch(pos token.Pos, args []word) {
	if len(args) != 2 {
		d.errorf(pos, "usage: //wake:batch NUMBER DURATION, such as 100 5s")
		return
	}
	var n int
	d.number(pos, "batch", args[:1], &n, maxBatch)
	if v, ok := d.duration(args[1]); ok && n > 0 {
		d.spec.Batch, d.spec.BatchWait = n, v
	}
}

func (d *directives) order(pos token.Pos, args []word) {
	if len(args) != 1 || !slices.Contains(Orders, args[0].text) {
		d.errorf(pos, "usage: //wake:order %s", strings.Join(Orders, "|"))
		return
	}
	if d.once(pos, "order") {
		d.spec.Order = args[0].text
	}
}

// contradictions rejects directives that conflict with each other.
func (d *directives) contradictions() {
	s := d.spec
	if len(s.Rules) == 0 && s.Every == "" {
		d.errorf(d.files[0].Package, "no event wakes this script: add a directive such as //wake:on ready /inbox/**")
		return
	}
	for _, what := range []string{"settle", "batch"} {
		if at, ok := d.seen[what]; ok && len(s.Rules) == 0 {
			d.errorf(at, "%s%s applies to file events, but there is no //wake:on", prefix, what)
		}
	}
	if at, ok := d.seen["needs"]; ok && !s.hasReady() {
		d.errorf(at, "%sneeds applies to rules with ready, but there is none; write one, such as %[1]son ready /inbox/*.shp", prefix)
	}
	if at, ok := d.seen["ignore"]; ok && s.Settle > 0 {
		d.errorf(at, "%signore own cannot be used with %[1]ssettle, "+
			"where the function's own change would replace the event of somebody else's", prefix)
	}
	if at, ok := d.seen["retry"]; ok && d.seen["attempts"] != 0 {
		d.errorf(at, "%sretry is the old name of %sattempts; use only one of them", prefix, prefix)
	}
	if at, ok := d.seen["concurrency"]; ok && s.Order == "trigger" && s.Concurrency > 1 {
		d.errorf(at, "concurrency %d contradicts //wake:order trigger, which handles one event at a time", s.Concurrency)
	}
}

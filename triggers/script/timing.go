package script

import (
	"go/token"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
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

// every parses the rest of the line, as a schedule and the globs of its pass, if it has one. Quotes
// may enclose the schedule, with or without its time zone.
func (d *directives) every(pos token.Pos, args []word, text string) {
	if len(args) == 0 {
		d.errorf(pos, "usage: //wake:every \"MINUTE HOUR DAY MONTH WEEKDAY [ZONE]\" [GLOB…], or @hourly, or 30s")
		return
	}
	if i := slices.IndexFunc(args[1:], d.beginsGlobs); i >= 0 {
		start := args[1+i].pos
		d.pass(pos, start, text[start-pos:])
		text = text[:start-pos]
	}

	rest := text[args[0].pos-pos:]
	if quoted, after, closed := strings.Cut(rest[1:], `"`); rest[0] == '"' && closed {
		rest = quoted + after
	}
	rest = strings.TrimRight(d.expand("every", word{rest, args[0].pos}), " \t") // for an empty zone
	rest = spellOutInterval(rest)
	if _, err := ParseSchedule(rest); err != nil {
		d.errorf(args[0].pos, "%q is not a valid schedule: %v", rest, err)
		return
	}
	if d.once(pos, "every") {
		d.spec.Every = fromCrontab(rest)
	}
}

// beginsGlobs reports whether a word of //wake:every is a glob. No field of a schedule and no zone
// begins with a slash.
func (d *directives) beginsGlobs(a word) bool {
	a.text = strings.TrimLeft(a.text, `"'`)
	before := len(d.errs)
	expanded := d.expand("on", a)
	d.errs = d.errs[:before] // they are reported when the word is parsed
	return strings.HasPrefix(expanded, "/") || strings.HasPrefix(expanded, "!")
}

// pass adds the rule for the globs of a schedule, which are text from start on.
func (d *directives) pass(pos, start token.Pos, text string) {
	globs, closed := pathWords(start, text)
	if !closed {
		d.errorf(globs[len(globs)-1].pos, "the closing quote is missing")
		return
	}
	d.addRule(pos, Rule{Events: []wake.EventType{wake.Every}, Ready: true}, d.expandAll("on", globs))
}

// spellOutInterval turns a plain duration into a schedule that package cron knows.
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
		onlyPass := len(s.Rules) == 1 && s.Rules[0].IsPass()
		if at, ok := d.seen[what]; ok && (len(s.Rules) == 0 || what == "settle" && onlyPass) {
			d.errorf(at, "%s%s applies to file events, but there is no //wake:on", prefix, what)
		}
	}
	if at, ok := d.seen["needs"]; ok && !s.hasReady() {
		d.errorf(at, "%sneeds applies to rules with ready, but there is none; write one, such as %[1]son ready /inbox/*.shp", prefix)
	}
	if at, ok := d.seen["failures"]; ok && s.Batch > 0 {
		d.errorf(at, "%sfailures is for single events, so it needs Handle instead of %[1]sbatch and HandleBatch", prefix)
	}
	d.checkFolderRules()
	if at, ok := d.seen["retry"]; ok && d.seen["attempts"] != 0 {
		d.errorf(at, "%sretry is the old name of %sattempts; use only one of them", prefix, prefix)
	}
	if at, ok := d.seen["concurrency"]; ok && s.Order == "trigger" && s.Concurrency > 1 {
		d.errorf(at, "concurrency %d contradicts //wake:order trigger, which handles one event at a time", s.Concurrency)
	}
}

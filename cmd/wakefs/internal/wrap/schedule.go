package wrap

import (
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
)

// checkSchedule checks Options.Every.
func (b *builder) checkSchedule() error {
	o := &b.o
	if o.Every == "" {
		return nil
	}
	if o.Settle != 0 || len(o.Needs) > 0 || o.selectsFolders() {
		return usagef("--every runs the command for each file that is there; " +
			"it does not go with --settle, --needs, or a --match that ends in a slash")
	}

	if _, err := script.ParseSchedule(o.schedule()); err != nil {
		return usagef("--every %s is not a valid schedule: %v", ShellWord(o.Every), err)
	}
	if hint := script.CrontabHint(o.schedule()); hint != "" {
		return usagef("--every %s: %s", ShellWord(o.Every), hint)
	}

	zone, isSet := b.zoneOfVariable()
	if _, err := script.ParseSchedule("@daily " + zone); isSet && err != nil && o.takesZone() {
		return usagef("--every needs a time zone with a name, and the terminal has TZ=%s; "+
			"put TZ=Europe/Berlin or your zone before the command, or end the schedule with that name", ShellWord(zone))
	}
	return nil
}

// schedule returns Every in the form that script.ParseSchedule takes.
func (o *Options) schedule() string {
	if _, err := time.ParseDuration(o.Every); err == nil {
		return "@every " + o.Every
	}
	return strings.Join(strings.Fields(o.Every), " ")
}

// ruleStart returns the function's rule up to its glob. A schedule that names no zone gets that of
// the command, as in a crontab.
func (o *Options) ruleStart() string {
	if o.Every == "" {
		return "on ready"
	}

	start := `every "` + o.schedule() + `"`
	if o.takesZone() {
		start += " ${Zone}"
	}
	return start
}

// takesZone reports whether there is a schedule that goes by the command's time zone.
func (o *Options) takesZone() bool {
	_, err := script.ParseSchedule(o.schedule() + " UTC")
	return o.Every != "" && err == nil
}

package wrap

import (
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
)

// checkSchedule checks Options.Every.
func (b *builder) checkSchedule() error {
	o := &b.o
	if slices.Contains(o.placeholders(), due) && !o.RunsOnce() && o.Earlier == nil {
		return usagef("%s is the time of a scheduled run; it goes with --every, and not with a placeholder for a file", due)
	}
	if o.Every == "" {
		return nil
	}
	if o.RunsOnce() && (o.Match != "*" || o.Done != "" || o.Failed != "") {
		return usagef("the command has no placeholder for a file, so --every runs it once, without --match, --done or --failed; " +
			"to run it for each file, pass {file}")
	}
	if o.Settle != 0 || len(o.Needs) > 0 || o.selectsFolders() {
		return usagef("--every runs the command at its times; " +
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

// due is the placeholder for the time of a scheduled run.
const due = "{due}"

// placeholders returns those that the command or its flags have.
func (o *Options) placeholders() []string {
	if o.Script != "" {
		return []string{"{file}"}
	}
	return placeholdersIn(strings.Join(slices.Concat(o.Command, o.Env, o.Volumes, o.Expect, []string{o.Workdir, o.Stdout}), " "))
}

// RunsOnce reports whether a schedule runs the command once at each time, and not for each file.
func (o *Options) RunsOnce() bool {
	return o.Every != "" && o.Earlier == nil && !slices.ContainsFunc(o.placeholders(), isForFile)
}

func isForFile(placeholder string) bool { return placeholder != "{out}" && placeholder != due }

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

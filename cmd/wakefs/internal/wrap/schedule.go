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
	if _, err := script.ParseSchedule(o.schedule() + " UTC"); err == nil {
		start += " ${Zone}"
	}
	return start
}

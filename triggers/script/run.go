package script

import (
	"fmt"
	"regexp"
	"time"
)

var programName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.+-]{0,63}$`)

// CheckProgramName returns an error if a script cannot use name for a program.
func CheckProgramName(name string) error {
	if !programName.MatchString(name) {
		return fmt.Errorf("%q is not the name of a program: give a name such as ffmpeg, without a directory; "+
			"the node's --allow-run says where the program is", name)
	}
	return nil
}

// allowRun parses the names of //wake:allow run NAME….
func (d *directives) allowRun(names []word) {
	for _, a := range names {
		if err := CheckProgramName(a.text); err != nil {
			d.errorf(a.pos, "%v", err)
		} else if d.once(a.pos, "allow run "+a.text) {
			d.spec.Run = append(d.spec.Run, a.text)
		}
	}
}

// budgetForPrograms raises the default budget of a script that runs programs, since they share it.
func (d *directives) budgetForPrograms() {
	unset := func(key string) bool {
		_, given := d.seen["budget "+key]
		return !given && len(d.spec.Run) > 0
	}
	b := &d.spec.Budget
	if unset("cpu") {
		b.CPU = 5 * time.Minute
	}
	if unset("wall") {
		b.Wall = 10 * time.Minute
	}
	if unset("memory") {
		b.Memory = 1 << 30
	}
	if unset("read") {
		b.Read = 64 << 30
	}
	if unset("write") {
		b.Write = 64 << 30
	}
}

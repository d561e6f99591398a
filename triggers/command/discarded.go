package command

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
)

// Discarded are the files that a program has left in its own /tmp, which ends with it.
type Discarded sandboxinit.Discarded

// note says what was discarded, and what to do. It follows the program's name.
func (d Discarded) note(isTyped bool) string {
	advice := "give it a path in c.TempDir() for files that the function needs afterwards"
	if isTyped {
		advice = "what is to last must go into {out} or beside the script"
	}
	return fmt.Sprintf("left %s in its own /tmp, which is discarded when it ends; %s", someOf(d.Paths, d.Count), advice)
}

// Below reports whether a discarded file is at or below a path in /tmp.
func (d Discarded) Below(p string) bool {
	return script.Within(p, "/tmp") && slices.ContainsFunc(d.Paths, func(file string) bool { return script.Within(file, p) })
}

// NamesTmp reports whether the function has sent its program to /tmp, and so may expect files
// there.
func (s *Spec) NamesTmp() bool {
	return slices.ContainsFunc(s.Args[1:], func(arg string) bool { return strings.Contains(arg, "/tmp") }) ||
		script.Within(s.Dir, "/tmp")
}

// noteKilled follows the program's name. It is empty if there were no leftovers.
func noteKilled(l sandboxinit.Leftovers) string {
	names := slices.Concat(l.Jobs, l.Servers)
	if len(names) == 0 {
		return ""
	}

	note := fmt.Sprintf("has ended while %s still ran, which was killed", someOf(names, len(names)))
	if l.Watched >= time.Second {
		note += fmt.Sprintf(" after %v without a write; if it is idle, let the command kill it to save that time", l.Watched.Round(time.Second))
	}
	return note
}

func errKilled(l sandboxinit.Leftovers) error {
	return fmt.Errorf("its job %s in the background was killed, so a result may be missing; "+
		"end the script with `wait` if that job finishes, or kill the job there", someOf(l.Jobs, len(l.Jobs)))
}

func errUnfinished(file string) error {
	return fmt.Errorf("it has ended while a server in the background could still write to %q, so that file may be incomplete; "+
		"let the command stop the server once the file is whole, and `wait` for it, or keep the file outside the volumes", file)
}

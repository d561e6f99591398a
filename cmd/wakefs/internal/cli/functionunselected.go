package cli

import (
	"fmt"
	"io"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// printUnselected says that some events get no call because of the live version's globs.
func printUnselected(out io.Writer, events uint64) {
	if events > 0 {
		fmt.Fprintf(out, "%s dropped, because no rule of the live version selects %s\n",
			plural(int(events), "event is", "events are"), theirFiles(events))
	}
}

// unselectedText is printUnselected for the events that a function has dropped already.
func unselectedText(f *admin.Function) string {
	return fmt.Sprintf("%s: %s dropped, because no rule of the live version selects %s; "+
		"if that is a mistake, correct the rule, and run `%s`", readable(f.Name),
		plural(int(f.Unselected), "event was", "events were"), theirFiles(f.Unselected),
		admin.CommandLine("function", "run", f.Name, "--missing"))
}

func theirFiles(events uint64) string {
	if events == 1 {
		return "its file"
	}
	return "their files"
}

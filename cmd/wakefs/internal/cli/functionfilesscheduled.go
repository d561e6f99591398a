package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A function with only a schedule, such as fetch, gets no files, and so leaves no records. Its own
// output says what it has done with files.

// recentLines is how many lines of that output `function files` prints.
const recentLines = 20

func hasOnlySchedule(f *admin.Function) bool {
	return len(f.On) == 1 && strings.HasPrefix(f.On[0], "every ")
}

// listScheduledWork prints the last run and the newest output of a function that has only a
// schedule, unless isQuiet is set. For any other function, it returns the node's refusal to list
// its files.
func listScheduledWork(ctx context.Context, out io.Writer, function string, isQuiet bool, refusal error) error {
	list, err := call(ctx, admin.ListFunctions, admin.None{})
	at := slices.IndexFunc(list, isNamed(function))
	if err != nil || at < 0 || !hasOnlySchedule(&list[at]) {
		return cmp.Or(err, refusal)
	}
	if isQuiet {
		return nil
	}

	var lastRun time.Time
	var lines []string
	err = stream(ctx, admin.ReadLogs, admin.LogsRequest{Trigger: function}, func(e admin.Entry) error {
		if e.Result != funcapi.ResultDone { // its changes were discarded
			return nil
		}
		if !e.Again {
			lastRun = e.Time
		}
		for line := range strings.Lines(e.Output) {
			lines = append(lines, e.Time.Local().Format(time.DateTime)+"  "+readable(strings.TrimRight(line, "\n")))
		}
		lines = lines[max(0, len(lines)-recentLines):]
		return nil
	})
	if err != nil {
		return err
	}

	fmt.Fprintf(out, "%s runs on a schedule (%s), so no file has a state.\n", readable(function), readable(list[at].On[0]))
	if lastRun.IsZero() {
		fmt.Fprintln(out, "Its log has no complete run.")
	} else {
		fmt.Fprintf(out, "Its last complete run was at %s.\n", lastRun.Local().Format(time.DateTime))
	}
	if len(lines) > 0 {
		fmt.Fprintf(out, "\nIts newest output:\n  %s\n\nTo search all of it: %s --grep TEXT\n",
			strings.Join(lines, "\n  "), commandLine("function", "logs", function))
	}
	return nil
}

package cli

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// A function such as deliver keeps a queue of its own, so the call for a file is done before the
// work is. Whatever reports such a call must also say what holds the function up.

// holdupsOf returns the problems of a function, and the server for which it waits.
func holdupsOf(f *admin.Function) (texts []string) {
	for _, p := range f.Problems {
		texts = append(texts, "the function has a problem: "+p.Text)
	}
	if f.Outage != "" {
		texts = append(texts, "the function waits for a server: "+f.Outage)
	}
	return texts
}

// printHoldups prints those of a function, and reports whether one needs a person. With
// onlyTrouble, it prints nothing otherwise. failed is the number of failed files that were listed.
func printHoldups(
	ctx context.Context, out io.Writer, function string, failed uint64, onlyTrouble bool,
) (needsPerson bool, err error) {
	list, err := call(ctx, admin.ListFunctions, admin.None{})
	at := slices.IndexFunc(list, isNamed(function))
	if err != nil || at < 0 { // a watch is not in the list
		return false, err
	}

	needsPerson = len(list[at].Problems) > 0
	if needsPerson || !onlyTrouble {
		for _, text := range holdupsOf(&list[at]) {
			fmt.Fprintln(printable(out), "warning:", text)
		}
		if dead := list[at].Dead; dead > failed { // that of a schedule has no file
			fmt.Fprintf(printable(out), "warning: the function has %s, and not each is listed as a file; see `%s`\n",
				plural(int(dead), "dead letter", "dead letters"), commandLine("function", "dead", function))
		}
	}
	return needsPerson, nil
}

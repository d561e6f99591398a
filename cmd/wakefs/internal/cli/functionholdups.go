package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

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

// printTrouble prints the notes of `function list` that ask for a person.
func printTrouble(out io.Writer, f *admin.Function) {
	printOwnProblems(out, f)
	if f.Missing {
		fmt.Fprintf(out, "\n%s\n", missingText(f))
	}
	if f.Refused != "" {
		fmt.Fprintf(out, "\n%s: the newest save was refused:\n  %s\n",
			readable(f.Name), strings.ReplaceAll(f.Refused, "\n", "\n  "))
	}
	if f.Unrunnable != "" {
		fmt.Fprintf(out, "\n%s\n", unrunnableText(f.Name, f.Unrunnable))
	}
	if f.Outage != "" {
		fmt.Fprintf(out, "\n%s\n", outageText(f))
	}
	printStrays(out, f)
}

// troubleOf returns what `function list` says about a function that needs a person, or "". failed
// is the number of its failed files.
func troubleOf(ctx context.Context, function string, failed uint64) (string, error) {
	list, err := call(ctx, admin.ListFunctions, admin.None{})
	at := slices.IndexFunc(list, isNamed(function))
	if err != nil || at < 0 { // a watch is not in the list
		return "", err
	}

	var text strings.Builder
	printTrouble(&text, &list[at])
	if dead := list[at].Dead; dead > failed { // that of a schedule or a removal has no file
		fmt.Fprintf(&text, "\n%s has %s, and not each is listed as a file; see `%s`\n", readable(function),
			plural(int(dead), "dead letter", "dead letters"), commandLine("function", "dead", function))
	}
	return text.String(), nil
}

// warningsOf returns what `status --check` says about a function, or "".
func warningsOf(ctx context.Context, function string) (text string, err error) {
	st, err := call(ctx, admin.GetStatus, admin.None{})
	if err == nil && noLeader(&st) {
		return "", errNoLeader
	}

	for _, p := range st.Attention {
		if p.Function == function || p.Kind == admin.WarningFunctionsUnknown {
			text += p.String() + "\n"
		}
	}
	return text, err
}

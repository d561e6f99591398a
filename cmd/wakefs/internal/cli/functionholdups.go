package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A function such as send keeps a queue of its own, so the call for a file is done before the work
// is. Whatever reports such a call must also say what holds the function up.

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
	if f.Lost > 0 {
		fmt.Fprintf(out, "\n%s: other functions deleted %s before its calls, so let it watch a folder in which they leave\n"+
			"its files. `wakefs log` and the trash have the names. To end this warning: %s\n",
			readable(f.Name), plural(int(f.Lost), "file", "files"), commandLine("function", "dismiss", f.Name))
	}
	printStrays(out, f)
}

// troubleOf returns why a function needs a person, or "". It leaves out what the list of its files
// has said.
func troubleOf(ctx context.Context, function string, files *admin.FilesReport) (string, error) {
	list, err := call(ctx, admin.ListFunctions, admin.None{})
	at := slices.IndexFunc(list, isNamed(function))
	if err != nil || at < 0 { // a watch is not in the list
		return "", err
	}

	f := list[at]
	needsPerson := f.NeedsPerson()
	if needingPerson(files) > 0 {
		f.Strays = nil
	}

	var text strings.Builder
	printTrouble(&text, &f)
	if f.Dead > files.Counts[fs.FileFailed] { // that of a schedule or a removal has no file
		fmt.Fprintf(&text, "\n%s has %s, and not each is listed as a file; see `%s`\n", readable(function),
			plural(int(f.Dead), "dead letter", "dead letters"), commandLine("function", "dead", function))
	}
	if text.Len() == 0 && needsPerson && needingPerson(files) == 0 {
		for _, p := range f.Attention {
			fmt.Fprintln(&text, p)
		}
	}
	return text.String(), nil
}

package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// printOwnProblems prints the problems for which a function has said that it needs a person.
func printOwnProblems(out io.Writer, f *admin.Function) {
	for _, p := range f.Problems {
		text := funcapi.AppendPrintable(nil, []byte(strings.ReplaceAll(p.Text, "\n", "\n  ")))
		fmt.Fprintf(out, "\n%s has needed a person for its problem %q since %s:\n  %s\n",
			readable(f.Name), p.Name, p.Since.Local().Format(time.DateTime), text)
	}
}

package cli

import (
	"fmt"
	"io"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// printStrays names the files that were probably meant for a function, and have not woken it.
func printStrays(out io.Writer, f *admin.Function) {
	if len(f.Strays) == 0 {
		return
	}

	fmt.Fprintf(out, "\n%s: no call has handled these files:\n", readable(f.Name))
	for i := range f.Strays {
		fmt.Fprintf(out, "  %s\n", f.Strays[i].Text())
	}
	if f.MoreStrays {
		fmt.Fprintln(out, "  and more")
	}
}

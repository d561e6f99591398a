package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/triggers"
)

// What commands have in common when they print.

// A printableWriter keeps the names and output of users from controlling the terminal, see
// triggers.AppendPrintable. It writes to the writer that the function returns at that time.
type printableWriter func() io.Writer

func printable(w io.Writer) io.Writer { return printableWriter(func() io.Writer { return w }) }

func (to printableWriter) Write(p []byte) (int, error) {
	if _, err := to().Write(triggers.AppendPrintable(nil, p)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// newList makes the command that prints what the node answers to method, as table writes it or as JSON.
func newList[T any](method, short string, table func(io.Writer, []T) error) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Short: short, Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := call[[]T](cmd.Context(), method, nil)
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), list)
			}
			return table(cmd.OutOrStdout(), list)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printJSON(w io.Writer, v any) error {
	e := json.NewEncoder(printable(w))
	e.SetIndent("", "  ")
	return e.Encode(v)
}

func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%s %s", humanize.Comma(int64(n)), many)
}

func isTerminal(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0
}

// newBar begins a bar that says how much is done; of -1 it is a spinner.
func newBar(of int64, what string) *progressbar.ProgressBar {
	return progressbar.NewOptions64(of, progressbar.OptionSetWriter(os.Stderr), progressbar.OptionSetDescription(what),
		progressbar.OptionClearOnFinish(), progressbar.OptionShowCount(), progressbar.OptionSetWidth(30))
}

// readable is a path as it is, unless it would break the line or the terminal.
func readable(p string) string {
	if strings.ContainsFunc(p, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }) {
		return strconv.Quote(p)
	}
	return p
}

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
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file has the output helpers that commands share.

// A printableWriter keeps users' file names and output from controlling the terminal; see
// funcapi.AppendPrintable. It calls the function for the destination of each write.
type printableWriter func() io.Writer

func printable(w io.Writer) io.Writer { return printableWriter(func() io.Writer { return w }) }

func (to printableWriter) Write(p []byte) (int, error) {
	if _, err := to().Write(funcapi.AppendPrintable(nil, p)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// newList returns a list command that calls method and prints the result with table, or as JSON.
func newList[L ~[]T, T any](method admin.Method[admin.None, L], short string, table func(io.Writer, []T) error) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Short: short, Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := call(cmd.Context(), method, admin.None{})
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
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS) // /dev/null is a character device too
	return err == nil
}

// readable returns p, quoted if it would break the line or control the terminal.
func readable(p string) string {
	if strings.ContainsFunc(p, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }) {
		return strconv.Quote(p)
	}
	return p
}

package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/bytesize"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// quotaCommand is `wakefs quota`, or one of its subcommands.
type quotaCommand struct {
	files          int64
	remove, asJSON bool
}

func newQuota() *cobra.Command {
	var c quotaCommand
	cmd := &cobra.Command{
		Use:   "quota [DIR [SIZE]]",
		Short: "List, add and remove limits on the bytes and files below a folder",
		Long: `Limit the bytes and files below a folder. Beyond a limit, writing and creating fail with "Disk
quota exceeded", for root and for functions too. df of the folder shows the quota. DIR is a path
in a mount, or from the root of the file system. SIZE needs a unit, as in 10GiB or 1.5TB, unless it
is 0 for no limit.

Without a command, it does the same as "add" if a limit is given, and otherwise as "list".

A file with hard links counts in every quota that has one of its names. Space from fallocate does
not count, and neither does a deleted file that is still open.`,
		Example: `  wakefs quota add mnt/home/ada 10GiB --files 100000
  wakefs quota list
  wakefs quota remove mnt/home/ada`,
		Args: quotaArgs,
		RunE: c.run,
	}
	add := &cobra.Command{
		Use:   "add DIR [SIZE]",
		Short: "Give a folder a quota, or change it",
		Long:  "Give a folder a quota, or change it. A limit that is not given stays as it is, and 0 means none.",
		Args:  args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) == 1 && !cmd.Flags().Changed("files") {
				return usagef("the limit is missing: give a SIZE such as 10GiB, --files, or both")
			}
			return c.run(cmd, a)
		},
	}
	cmd.AddCommand(&cobra.Command{
		Use: "list [DIR]", Short: "List all quotas, or those that apply in a folder",
		Args: args(cobra.MaximumNArgs(1)),
		RunE: c.run,
	}, add, &cobra.Command{
		Use: "remove DIR", Short: "Remove a folder's quota",
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			c.remove = true
			return c.run(cmd, a)
		},
	})
	for _, limits := range []*cobra.Command{cmd, add} {
		limits.Flags().Int64Var(&c.files, "files", 0, "the most files, folders and symbolic links")
	}
	cmd.Flags().BoolVar(&c.remove, "remove", false, `the same as "wakefs quota remove"`)
	cmd.PersistentFlags().BoolVar(&c.asJSON, "json", false, "print JSON")
	return cmd
}

// quotaArgs checks the arguments of `wakefs quota` itself. The first is a mistyped subcommand if it
// is neither a path nor the name of a file here.
func quotaArgs(cmd *cobra.Command, a []string) error {
	if len(a) > 0 && !strings.Contains(a[0], "/") {
		if _, err := os.Lstat(a[0]); err != nil && nearCommand(cmd, a[0]) != "" {
			return subcommand(cmd, a)
		}
	}
	return args(cobra.MaximumNArgs(2))(cmd, a)
}

func (c *quotaCommand) run(cmd *cobra.Command, a []string) error {
	q := admin.QuotaRequest{Remove: c.remove}
	if cmd.Flags().Changed("files") {
		q.MaxFiles = &c.files
	}
	if err := parseQuota(&q, a); err != nil {
		return err
	}
	var at place
	if len(a) > 0 {
		var err error
		if at, err = locate(cmd.Context(), a[0]); err != nil {
			return err
		}
		q.Path = []byte(at.path)
	}
	list, err := call(cmd.Context(), admin.Quotas, q)
	if err != nil {
		return err
	}
	if c.asJSON {
		return printJSON(cmd.OutOrStdout(), list)
	}
	return printQuotas(cmd.OutOrStdout(), list, at)
}

// parseQuota completes and checks a request, given the command's arguments.
func parseQuota(q *admin.QuotaRequest, a []string) error {
	if len(a) == 2 {
		limit, err := bytesize.ParseQuota(a[1])
		if err != nil {
			return &usageError{err}
		}
		q.MaxBytes = &limit
	}
	switch limits := q.MaxBytes != nil || q.MaxFiles != nil; {
	case len(a) == 0 && (limits || q.Remove):
		return usagef("the folder is missing; see `wakefs quota --help`")
	case q.Remove && limits:
		return usagef("--remove takes no limits")
	case q.MaxFiles != nil && *q.MaxFiles < 0:
		return usagef("--files %d: give a positive number, or 0 for no limit", *q.MaxFiles)
	}
	return nil
}

func printQuotas(out io.Writer, list []admin.Quota, at place) error {
	switch {
	case len(list) == 0 && at.path != "":
		fmt.Fprintf(out, "No quota applies in %s.\n", at.show(at.path))
		return nil
	case len(list) == 0:
		fmt.Fprintln(out, "No quotas: `wakefs quota add DIR SIZE` adds one.")
		return nil
	}
	size := func(n int64) string { return humanize.IBytes(uint64(n)) }
	limit := func(n int64, format func(int64) string) string {
		if n == 0 {
			return "-"
		}
		return format(n)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "FOLDER\tUSED\tLIMIT\tFILES\tLIMIT\tSTATE")
	for _, q := range list {
		bytesFull := q.MaxBytes > 0 && q.Bytes >= q.MaxBytes
		filesFull := q.MaxFiles > 0 && q.Files >= q.MaxFiles
		state := "ok"
		if q.Counting {
			state = "counting"
		} else if bytesFull || filesFull {
			state = "full"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", readable(q.Path), size(q.Bytes), limit(q.MaxBytes, size),
			humanize.Comma(q.Files), limit(q.MaxFiles, humanize.Comma), state)
	}
	return w.Flush()
}

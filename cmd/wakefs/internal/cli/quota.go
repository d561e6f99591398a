package cli

import (
	"fmt"
	"io"
	"math"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newQuota() *cobra.Command {
	var q admin.QuotaRequest
	var files int64
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "quota [DIR [SIZE]]",
		Short: "Limit the bytes and files below a folder, or list the limits",
		Long: `Limit the bytes and files below a folder. Beyond a limit, writing and creating fail with "Disk
quota exceeded", for root and for functions too. df of the folder shows the quota.

A limit that is not given stays as it is, and 0 means none. Without a limit, the command shows the
quotas that apply in DIR, or all. DIR is a path in a mount, or from the root of the file system.`,
		Example: "  wakefs quota mnt/home/ada 10GiB --files 100000\n  wakefs quota\n  wakefs quota mnt/home/ada --remove",
		Args:    args(cobra.MaximumNArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if cmd.Flags().Changed("files") {
				q.MaxFiles = &files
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
			list, err := call[admin.List[admin.Quota]](cmd.Context(), "quota", q)
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), list)
			}
			return printQuotas(cmd.OutOrStdout(), list, at)
		},
	}
	cmd.Flags().Int64Var(&files, "files", 0, "the most files, folders and symbolic links")
	cmd.Flags().BoolVar(&q.Remove, "remove", false, "remove the folder's quota")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// parseQuota completes and checks a request, given the command's arguments.
func parseQuota(q *admin.QuotaRequest, a []string) error {
	if len(a) == 2 {
		size, err := humanize.ParseBytes(a[1])
		if err != nil || size > math.MaxInt64 {
			return usagef("%s is not a size: give one such as 10GiB, or 0 for no limit", readable(a[1]))
		}
		limit := int64(size)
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
		fmt.Fprintln(out, "No quotas: set one with `wakefs quota DIR SIZE`.")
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
		state := "ok"
		if q.Counting {
			state = "counting"
		} else if q.MaxBytes > 0 && q.Bytes >= q.MaxBytes || q.MaxFiles > 0 && q.Files >= q.MaxFiles {
			state = "full"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", at.show(q.Path), size(q.Bytes), limit(q.MaxBytes, size),
			humanize.Comma(q.Files), limit(q.MaxFiles, humanize.Comma), state)
	}
	return w.Flush()
}

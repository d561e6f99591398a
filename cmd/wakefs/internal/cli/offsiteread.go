package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file has the commands that need only a recovery file.

// withCopy calls use with the copy of a recovery file, and shows its progress unless quiet is set.
func withCopy[T any](file string, quiet bool, use func(*node.OffsiteCopy) (T, error)) (none T, err error) {
	if file == "" {
		return none, usagef("name the recovery file with --recovery")
	}
	recovery, err := loadRecovery(file)
	if err != nil {
		return none, err
	}
	progress := newLoggedProgress(quiet)
	defer progress.clear()
	c, err := node.OpenOffsite(recovery, progress.transfer)
	if err != nil {
		return none, err
	}
	result, err := use(c)
	if fs.KindOf(err) == fs.KindCanceled {
		err = errors.New("interrupted; nothing was changed")
	}
	return result, err
}

func newOffsiteList() *cobra.Command {
	var file string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Short: "List the points in the bucket, oldest first; needs no node", Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := withCopy(file, true, func(c *node.OffsiteCopy) ([]admin.OffsitePoint, error) { return c.List(cmd.Context()) })
			if err != nil {
				return err
			}
			if asJSON {
				err = printJSON(cmd.OutOrStdout(), list)
			} else {
				err = printPoints(cmd.OutOrStdout(), list)
			}
			if err == nil && slices.ContainsFunc(list, func(p admin.OffsitePoint) bool { return p.Damaged }) {
				err = &exitError{exitDamaged, errors.New("some points cannot be read; if all, the recovery file may be the wrong one")}
			}
			return err
		},
	}
	cmd.Flags().StringVar(&file, "recovery", "", "the recovery `file`")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printPoints(out io.Writer, list []admin.OffsitePoint) error {
	if len(list) == 0 {
		fmt.Fprintln(out, "The bucket has no point.")
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "POINT\tTAKEN\tFILES\tDATA")
	for _, p := range list {
		files, data := humanize.Comma(int64(p.Inodes)), humanize.IBytes(p.Bytes)
		if p.Damaged {
			files, data = "-", "DAMAGED, or written with another key"
		} else if p.Lost > 0 {
			data += ", without " + plural(int(p.Lost), "LOST stripe", "LOST stripes")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", p.Name, humanize.Time(p.TakenAt), files, data)
	}
	return w.Flush()
}

func pointContent(p *admin.OffsitePoint) string {
	return fmt.Sprintf("%s files and folders with %s of data, as of %s",
		humanize.Comma(int64(p.Inodes)), humanize.IBytes(p.Bytes), p.TakenAt.Local().Format(time.DateTime))
}

func newOffsiteVerify() *cobra.Command {
	var file, point string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Read a whole point, and check it; needs no node",
		Long: `Download a whole point, and check that its metadata is consistent and all of its data authentic.
The metadata is kept in $TMPDIR meanwhile. Exit code 4 means that damage was found.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			verdict, err := withCopy(file, asJSON, func(c *node.OffsiteCopy) (admin.OffsiteVerdict, error) {
				return c.Verify(cmd.Context(), point)
			})
			if err != nil {
				return err
			}
			if asJSON {
				err = printJSON(cmd.OutOrStdout(), verdict)
			} else {
				printOffsiteVerdict(cmd.OutOrStdout(), &verdict)
			}
			if err == nil && verdict.Damaged && verdict.Lost > 0 {
				err = &exitError{exitDamaged, errors.New("damage was found; see `wakefs fsck` on the site, or try an earlier --point")}
			} else if err == nil && verdict.Damaged {
				err = &exitError{exitDamaged, errors.New("damage was found; " +
					"if the site still runs, `wakefs offsite sync --check` makes a new point from its disks")}
			}
			return err
		},
	}
	cmd.Flags().StringVar(&file, "recovery", "", "the recovery `file`")
	cmd.Flags().StringVar(&point, "point", "", "the `name` or number of the point (default: the newest)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printOffsiteVerdict(out io.Writer, v *admin.OffsiteVerdict) {
	if !v.Damaged {
		fmt.Fprintf(out, "point %s is intact: %s\n", v.Name, pointContent(&v.OffsitePoint))
		return
	}
	fmt.Fprintf(out, "damage in point %s%s:\n", v.Name, firstOf(len(v.Problems)))
	for _, p := range v.Problems {
		fmt.Fprintln(out, "  "+readable(p))
	}
	if len(v.Files) > 0 {
		fmt.Fprintf(out, "files that cannot be restored%s:\n", firstOf(len(v.Files)))
	}
	for _, f := range v.Files {
		fmt.Fprintln(out, "  "+readable(f))
	}
}

// restoreOffsite runs `wakefs restore --offsite`.
func restoreOffsite(cmd *cobra.Command, file string, cfg *node.Config, o node.OffsiteRestore) error {
	if o.Nodes < 0 || cfg.Disks < 1 {
		return usagef("--nodes and --disks take a positive number")
	}
	if o.Browse && o.Nodes > 0 {
		return usagef("--browse refills nothing, so there is no use for --nodes")
	}
	p, err := withCopy(file, false, func(c *node.OffsiteCopy) (admin.OffsitePoint, error) {
		return c.Restore(cmd.Context(), cfg, o)
	})
	if fs.KindOf(err) == fs.KindCorrupt {
		return &exitError{exitDamaged, err}
	}
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "restored point %s: %s\n", p.Name, pointContent(&p))
	if p.Lost > 0 {
		fmt.Fprintf(out, "it lacks %s; `wakefs fsck` will list the files\n", plural(int(p.Lost), "lost stripe", "lost stripes"))
	}
	fmt.Fprintf(out, "start the node: %s\n", commandLine(upArguments(cfg, o)...))
	if o.Browse {
		fmt.Fprintln(out, "files are read from the bucket, and all functions are disabled")
		return nil
	}
	if o.Nodes > 1 {
		fmt.Fprintf(out, "the refill begins when there are %d nodes; let the others join with new tokens and empty disks\n", o.Nodes)
	}
	fmt.Fprintln(out, "files are read from the bucket until the disks are refilled")
	fmt.Fprint(out, node.HeldAdvice)
	fmt.Fprintf(out, "if the old site is gone for good, resume the copy: %s\n", commandLine("offsite", "set", "--take-over"))
	return nil
}

func upArguments(cfg *node.Config, o node.OffsiteRestore) []string {
	up := []string{"up", "--mount", "mnt"}
	for _, d := range cfg.Disk {
		up = append(up, "--disk", d)
	}
	if len(cfg.Disk) == 0 {
		up = append(up, "--disks", fmt.Sprint(cfg.Disks))
	}
	if o.Nodes > 1 {
		up = append(up, "--listen", "0.0.0.0:7400")
	}
	return up
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newDisk() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "disk",
		Short: "List, add, remove and replace disks",
		Long: `List, add, remove and replace disks, while their node runs. The node remembers each change, also
if it is started again with its former --disk flags: it uses a disk that was added, and ignores
one that was removed. Only "remove --erase" erases what is on a disk.`,
	}
	cmd.AddCommand(newList(admin.ListDisks, "List the disks of all nodes, with their space, class and state", printClusterDisks),
		newDiskAdd(), newDiskRemove(), newDiskReplace(), newDiskClass())
	return cmd
}

func printClusterDisks(out io.Writer, list []admin.ClusterDisk) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "DISK\tNODE\tPATH\tSIZE\tFREE\tDATA\tCLASS\tSTATE")
	for _, d := range list {
		node := d.Node
		if slices.ContainsFunc(list, func(o admin.ClusterDisk) bool { return o.Node == d.Node && o.NodeID != d.NodeID }) {
			node += " (" + d.NodeID + ")"
		}
		measurements := "-\t-\t-"
		if d.Capacity > 0 && d.Failed == "" {
			measurements = humanize.IBytes(d.Capacity) + "\t" + humanize.IBytes(d.Free) + "\t" + humanize.IBytes(d.Stored)
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\n",
			d.ID, node, readable(cmp.Or(d.Path, "-")), measurements, cmp.Or(d.Class, "-"), clusterDiskState(&d))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, d := range list {
		if d.Failed != "" && d.Path != "" {
			fmt.Fprintf(out, "\nDisk %d cannot be used: %s\nBring it back, or put an empty disk in its place and run `%s`.\n",
				d.ID, d.Failed, commandLine("disk", "replace", diskID(&d)))
		}
	}
	return nil
}

func diskID(d *admin.ClusterDisk) string { return strconv.Itoa(int(d.ID)) }

// clusterDiskState describes a disk's state, with the progress of its removal.
func clusterDiskState(d *admin.ClusterDisk) string {
	state := d.State
	if d.Slow && state == admin.DiskOK {
		state = admin.DiskSlow
	}
	if d.LeftStripes > 0 {
		state += fmt.Sprintf(": %s of files left in %s", humanize.IBytes(d.LeftBytes), plural(int(d.LeftStripes), "stripe", "stripes"))
	}
	if d.Failed != "" && d.State != admin.DiskFailed {
		state += "; " + admin.DiskFailed
	}
	return state
}

// diskName returns a disk as the node wants it: its ID, or an absolute path.
func diskName(arg string) string {
	if _, err := strconv.ParseUint(arg, 10, 32); err == nil || arg == "" {
		return arg
	}
	return abs(arg)
}

func newDiskAdd() *cobra.Command {
	var q admin.DiskRequest
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "add FOLDER",
		Short: "Add a disk to a running node",
		Long: `Add a disk to a running node. FOLDER is an empty folder on the new disk, and is created if it is
missing. A disk that was removed from this file system is taken back with its data.

Shards move in large groups, so a small disk beside full ones may stay unused. To encrypt a disk on
a CPU without AES instructions, give luksFormat "--cipher xchacha12,aes-adiantum-plain64".`,
		Example: "  wakefs disk add /disk4\n  wakefs disk add /disk2 --node box3",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if a[0] == "" {
				return usagef("FOLDER is empty: give the folder of the new disk")
			}
			q.Path = abs(a[0])
			d, err := call(cmd.Context(), admin.AddDisk, q)
			if err != nil {
				return err
			}
			warnOfSharedDisk(cmd, &d)
			if asJSON {
				return printJSON(cmd.OutOrStdout(), d)
			}
			printAdded(cmd.OutOrStdout(), &d)
			return nil
		},
	}
	cmd.Flags().StringVar(&q.Node, "node", "", "the name, ID or address of the node that has the disk (default: this one)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printAdded(out io.Writer, d *admin.ClusterDisk) {
	fmt.Fprintf(out, "%s on %s is now disk %d, with %s free; the node keeps it, also without a --disk for it\n",
		readable(d.Path), d.Node, d.ID, humanize.IBytes(d.Free))
	if d.Class != "" {
		fmt.Fprintf(out, "its class is %s; if that is wrong, see `wakefs disk class`\n", d.Class)
	}
}

// warnOfSharedDisk warns if a new disk of this node looks like a mount point with nothing on it.
func warnOfSharedDisk(cmd *cobra.Command, d *admin.ClusterDisk) {
	st, err := call(cmd.Context(), admin.GetStatus, admin.None{})
	if err != nil {
		return // the change has succeeded
	}
	var paths []string
	here := false
	for _, own := range st.Disks {
		here = here || uint32(own.ID) == d.ID
		if !slices.Contains(paths, own.Path) { // a replaced disk may have had the same folder
			paths = append(paths, own.Path)
		}
	}
	if warning := sameDiskWarning(paths); here && warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), warning)
	}
}

// removalFlags are the flags that `disk remove` and `disk replace` share.
type removalFlags struct {
	inPlace bool // a new disk has taken over the folder

	request      admin.DiskRequest
	wait, asJSON bool
	erase        bool // only for `disk remove`
}

func (f *removalFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.request.LoseFiles, "lose-files", false, "give up a failed disk even if files are lost")
	cmd.Flags().BoolVar(&f.wait, "wait", true, "wait until no data needs the old disk")
	cmd.Flags().BoolVar(&f.asJSON, "json", false, "print JSON at the end, and the progress on standard error")
}

// text returns where the messages for people go.
func (f *removalFlags) text(cmd *cobra.Command) io.Writer {
	if f.asJSON {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

// follow reports on the removal of d, and keeps d up to date. It prints result if JSON is wanted.
func (f *removalFlags) follow(cmd *cobra.Command, d *admin.ClusterDisk, result any) error {
	out := f.text(cmd)
	var failure error
	if f.wait && !f.request.Undo {
		if err := awaitRemoved(cmd.Context(), d, f.request.LoseFiles, out); err != nil {
			return err
		}
	}
	switch {
	case f.request.Undo:
		fmt.Fprintf(out, "disk %d stays, and gets new data again\n", d.ID)
	case d.State != admin.DiskRemoved:
		fmt.Fprintf(out, "disk %d is %s; `%s` shows the progress\n", d.ID, d.State, commandLine("disk", "list"))
	case f.request.LoseFiles:
		fmt.Fprintf(out, "disk %d is removed; keep it if it may work again. `%s` lists the files that are lost\n",
			d.ID, commandLine("fsck"))
	default:
		failure = checkNothingLost(cmd.Context(), d)
		if failure == nil && f.erase {
			failure = eraseDisk(cmd.Context(), d, f.request, out)
		} else if failure == nil {
			fmt.Fprintf(out, "disk %d is removed: its data is on the other disks, and it can be taken out\n"+
				"It is not erased: it may still have file data, and a copy of the metadata with all names and small files.\n"+
				"%s\n", d.ID, f.eraseHint(d))
		}
	}
	if f.asJSON {
		return errors.Join(failure, printJSON(cmd.OutOrStdout(), result))
	}
	return failure
}

// eraseHint says how to erase a disk that has been removed.
func (f *removalFlags) eraseHint(d *admin.ClusterDisk) string {
	if f.inPlace {
		return "The new disk has its folder, so erase the old device with its own command."
	}
	return fmt.Sprintf("If it works, `%s` erases those.", commandLine("disk", "remove", diskID(d), "--erase"))
}

// eraseDisk erases a disk that has been removed, and says what may be left on it.
func eraseDisk(ctx context.Context, d *admin.ClusterDisk, q admin.DiskRequest, out io.Writer) error {
	fmt.Fprintf(out, "disk %d is removed: its data is on the other disks; erasing it\n", d.ID)
	erased, err := call(ctx, admin.EraseDisk, q)
	if err != nil {
		return fmt.Errorf("disk %d is removed, but not erased: %w", d.ID, err)
	}

	d.Path = erased.Path
	fmt.Fprintf(out, `wakefs's files in %s are overwritten and deleted, and the disk can be taken out
This does not reach blocks that were freed earlier, nor the old copies that an SSD, btrfs or ZFS keeps.
To be sure, erase the whole device with its own command, or destroy the key of its encryption.
`, readable(d.Path))
	return nil
}

// checkNothingLost returns an error if data may need a disk that has been removed. A rebuild also
// ends if it finds that the other disks' shards of a stripe are corrupt.
func checkNothingLost(ctx context.Context, d *admin.ClusterDisk) error {
	st, err := call(ctx, admin.GetStatus, admin.None{})
	if err == nil && st.Leader == "" {
		err = &exitError{exitNoNode, errors.New("no leader responds")}
	}
	if err != nil {
		return fmt.Errorf("disk %d is removed, but keep it until `%s` shows no loss: %w", d.ID, commandLine("status"), err)
	}
	if st.Lost == 0 {
		return nil
	}
	return &exitError{exitDamaged, fmt.Errorf("disk %d is removed, but keep it: the other disks cannot rebuild %s. "+
		"If it can be made to work again, `wakefs disk add` brings its data back; `%s` lists the files",
		d.ID, plural(int(st.Lost), "stripe", "stripes"), commandLine("fsck"))}
}

// removalStall is how long a removal may make no progress before the command points that out.
const removalStall = time.Minute

// awaitRemoved prints the progress of a removal until it is complete, and keeps d up to date.
func awaitRemoved(ctx context.Context, d *admin.ClusterDisk, loseFiles bool, out io.Writer) error {
	last, changed := "", time.Now()
	for d.State != admin.DiskRemoved {
		if d.State != admin.DiskDraining && d.State != admin.DiskRebuilding {
			return fmt.Errorf("the removal of disk %d was canceled; the disk is %s", d.ID, d.State)
		}
		if state := clusterDiskState(d); state != last {
			fmt.Fprintln(out, state)
			last, changed = state, time.Now()
		} else if loseFiles && needsFailedDisks(ctx, d, time.Since(changed) > removalStall) {
			return fmt.Errorf("disk %d is given up, but the rest of its data cannot be rebuilt without other disks that "+
				"have failed; bring those back or give them up too: `%s` shows them", d.ID, commandLine("disk", "list"))
		} else if time.Since(changed) > removalStall {
			fmt.Fprintf(out, "%s; no progress for %v, and `%s` shows if something is missing\n",
				state, removalStall, commandLine("status"))
			changed = time.Now()
		}
		_ = fs.Sleep(ctx, drainEvery) // the call fails too
		now, err := call(ctx, admin.ShowDisk, admin.DiskRequest{Disk: diskID(d)})
		if ctx.Err() != nil {
			return fmt.Errorf("the node goes on removing disk %d; `%s` shows the progress", d.ID, commandLine("disk", "list"))
		}
		if err != nil {
			return fmt.Errorf("disk %d is still being removed, but: %w", d.ID, err)
		}
		now.Path = d.Path
		*d = now
	}
	return nil
}

// needsFailedDisks reports whether all that is left to rebuild of a disk waits for the operator. An
// off-site copy may have the data, so with one the rebuild must have stalled too.
func needsFailedDisks(ctx context.Context, d *admin.ClusterDisk, stalled bool) bool {
	st, err := call(ctx, admin.GetStatus, admin.None{})
	if err != nil || !stalled && st.Offsite != nil && st.Offsite.URL != "" {
		return false
	}
	return d.LeftStripes > 0 && st.Unreadable >= st.Lost+d.LeftStripes
}

// fileSystemSize returns the size that df shows, or 0 if the node does not say.
func fileSystemSize(ctx context.Context) uint64 {
	st, _ := call(ctx, admin.GetStatus, admin.None{}) // the command's own call reports the error
	return st.Capacity
}

func newDiskRemove() *cobra.Command {
	var f removalFlags
	cmd := &cobra.Command{
		Use:   "remove DISK",
		Short: "Move a disk's data to the other disks, and stop using it",
		Long: `Move a disk's data to the other disks, and stop using it. DISK is its ID in "wakefs disk list",
or its folder on this node. The data of a failed disk is rebuilt from the others.

The command changes nothing if files would be lost, if the other disks are too small, or if they
are too few for the present protection. It returns when the disk can be taken out. ^C stops
waiting, but not the removal, which also goes on after a restart of the node.

A removed disk still has file data, names and small files. --erase overwrites and deletes wakefs's
files on it, once all data is readable without it. It also works for a disk that was removed or
replaced earlier. It cannot reach blocks that were freed before, nor an SSD's old copies.`,
		Example: "  wakefs disk remove /disk2\n  wakefs disk remove /disk2 --erase\n  wakefs disk remove 7 --undo",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if f.erase && (f.request.Undo || f.request.LoseFiles || !f.wait) {
				return usagef("--erase goes with none of --undo, --lose-files and --wait=false")
			}
			f.request.Disk = diskName(a[0])
			before := fileSystemSize(cmd.Context())
			d, err := call(cmd.Context(), admin.RemoveDisk, f.request)
			if err != nil {
				return err
			}
			if after := fileSystemSize(cmd.Context()); after > 0 && after < before {
				fmt.Fprintf(f.text(cmd), "the file system shrinks from %s to %s\n", humanize.IBytes(before), humanize.IBytes(after))
			}
			return f.follow(cmd, &d, &d)
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&f.erase, "erase", false, "then overwrite and delete what wakefs has stored on it")
	cmd.Flags().BoolVar(&f.request.Undo, "undo", false, "cancel a removal that has not ended; what has moved stays")
	cmd.Flags().BoolVar(&f.request.LessProtection, "less-protection", false,
		"remove it even if the data then survives fewer failures")
	return cmd
}

func newDiskReplace() *cobra.Command {
	var f removalFlags
	cmd := &cobra.Command{
		Use:   "replace DISK [FOLDER]",
		Short: "Add a disk in place of another, which may have failed",
		Long: `Add the disk in FOLDER to the node of DISK, and remove DISK as "wakefs disk remove" does. DISK is
its ID in "wakefs disk list", or its folder on this node. Without FOLDER, the new disk must be
mounted where the old one was, and the data is rebuilt from the other disks.`,
		Example: "  wakefs disk replace 2             # disk 2 has failed, and an empty one is in its place\n" +
			"  wakefs disk replace /disk2 /disk5",
		Args: args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			f.request.Disk = diskName(a[0])
			if len(a) > 1 && a[1] == "" {
				return usagef("FOLDER is empty: give the folder of the new disk, or leave it out")
			}
			if len(a) > 1 {
				f.request.Path = abs(a[1])
			}
			r, err := call(cmd.Context(), admin.ReplaceDisk, f.request)
			if err != nil {
				return err
			}
			warnOfSharedDisk(cmd, &r.New)
			printAdded(f.text(cmd), &r.New)
			f.inPlace = len(a) == 1 || r.New.Path == r.Old.Path
			return f.follow(cmd, &r.Old, &r)
		},
	}
	f.add(cmd)
	return cmd
}

func newDiskClass() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "class DISK fast|bulk",
		Short: "Say whether a disk is for new data or for old data",
		Long: `Say whether a disk is fast, and gets new data, or bulk, and gets old data. DISK is its ID in
"wakefs disk list", or its folder on this node.

The class is remembered, and overrides what the kernel says.`,
		Example: "  wakefs disk class /ssd1 fast\n  wakefs disk class 7 bulk",
		Args:    args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if !fs.DiskClass(a[1]).Valid() {
				return usagef("%q is not a class: give fast or bulk", a[1])
			}
			d, err := call(cmd.Context(), admin.SetDiskClass, admin.DiskRequest{Disk: diskName(a[0]), Class: a[1]})
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), d)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "disk %d is now a %s disk; `%s` shows whether tiers are in use\n",
				d.ID, d.Class, commandLine("status"))
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newS3() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "s3",
		Short: "Manage access over S3: keys, links and public buckets",
		Long: `Manage access to the files over S3. A node that was started with --s3 serves each folder
in / as a bucket: s3://photos/2026/a.jpg is /photos/2026/a.jpg.`,
	}
	key := &cobra.Command{Use: "key", Short: "List, add and remove access keys"}
	key.AddCommand(newList(admin.ListS3Keys, "List the access keys, without their secrets", printS3Keys), newS3KeyAdd(),
		&cobra.Command{
			Use: "remove NAME", Short: "Revoke an access key, and all links that it has signed",
			Args: args(cobra.ExactArgs(1)),
			RunE: func(cmd *cobra.Command, a []string) error {
				_, err := call(cmd.Context(), admin.RemoveS3Key, admin.S3Key{Name: a[0]})
				return err
			},
		})
	cmd.AddCommand(key, newS3Share(), newS3Public())
	return cmd
}

func newS3KeyAdd() *cobra.Command {
	var k admin.S3Key
	var who string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Make an access key, and print its secret this once",
		Long: `Make an access key, and print its secret this once, as commands for a shell. The key works on
every node. It acts as a user, so file permissions and quotas apply as on a mount.

--all-buckets leaves out the bucket triggers: a key that can write there can run code.`,
		Example: "  eval \"$(wakefs s3 key add laptop --all-buckets)\"\n" +
			"  wakefs s3 key add camera --user 1001 --bucket photos --json",
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			if !k.AllBuckets && len(k.Buckets) == 0 {
				return usagef("say what the key is for: --bucket NAME, or --all-buckets")
			}
			if k.UID, k.GIDs, err = parseIdentity(cmd.Context(), cmp.Or(who, strconv.Itoa(os.Getuid()))); err != nil {
				return usagef("--user %s: %w; need USER or UID[:GID[:GID…]]", who, err)
			}
			k.Name = a[0]
			added, err := call(cmd.Context(), admin.AddS3Key, k)
			if err != nil {
				return err
			}
			for _, warning := range added.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), added)
			}
			_, err = io.WriteString(cmd.OutOrStdout(), added.Exports())
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&who, "user", "", "the user that it acts as: a name, or UID[:GID[:GID…]] (default: you)")
	f.StringArrayVar(&k.Buckets, "bucket", nil, "a bucket that it is valid for; repeat it")
	f.BoolVar(&k.AllBuckets, "all-buckets", false, "make it valid for all buckets but triggers")
	f.BoolVar(&k.ReadOnly, "read-only", false, "let it change nothing")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printS3Keys(out io.Writer, list []admin.S3Key) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(out, "No access keys.")
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tACCESS KEY\tUSER\tMAY\tBUCKETS\tMADE")
	for _, k := range list {
		may := "read, write"
		if k.ReadOnly {
			may = "read"
		}
		if k.Suspended {
			may = "suspended"
		}
		if k.AllBuckets {
			k.Buckets = append([]string{"(all)"}, k.Buckets...)
		}
		fmt.Fprintf(w, "%s\t%s\tuid %d\t%s\t%s\t%s\n", k.Name, k.ID, k.UID, may, strings.Join(k.Buckets, ", "),
			humanize.Time(k.Created))
	}
	return w.Flush()
}

func newS3Share() *cobra.Command {
	var q admin.S3Share
	cmd := &cobra.Command{
		Use:   "share PATH",
		Short: "Print a link with which anybody can download a file for a while",
		Long: `Print a link with which anybody can download a file for a while. It serves the file that is at
the path when it is used, if that has the same owner. PATH is on a mount, from the root of the file
system, or s3://BUCKET/KEY.

Links are signed with the key "share", which is made on first use and reads as root. Removing
that key revokes them all.`,
		Example: "  wakefs s3 share mnt/photos/a.jpg --for 24h",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			var isURL bool
			q.Path, isURL = strings.CutPrefix(a[0], "s3://")
			if !isURL {
				at, err := locate(cmd.Context(), a[0])
				if err != nil {
					return err
				}
				q.Path = at.path
			}
			link, err := call(cmd.Context(), admin.ShareObject, q)
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), link)
			}
			return err
		},
	}
	cmd.Flags().DurationVar(&q.For, "for", time.Hour, "how long the link works, at most 168h")
	cmd.Flags().StringVar(&q.Key, "key", "", "the name of another access key to sign it with")
	cmd.Flags().StringVar(&q.Endpoint, "endpoint", "", "the URL at which others reach S3 (default: this node's)")
	return cmd
}

func newS3Public() *cobra.Command {
	var list, off bool
	cmd := &cobra.Command{
		Use:   "public BUCKET",
		Short: "Let anybody read a bucket without a key",
		Long: `Let anybody read a bucket without a key. Such requests act as user 65534, so they get only the
files that other users may read. The bucket's folder gets o+rx, which --off leaves in place.

A copy of the folder is not public.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if list && off {
				return usagef("--list and --off do not go together; run it with neither to allow only reading")
			}
			bucket := strings.Trim(strings.TrimPrefix(a[0], "s3://"), "/")
			_, err := call(cmd.Context(), admin.SetPublic, admin.S3Public{Bucket: bucket, Read: !off, List: list})
			if err == nil && off {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "S3 needs a key again. The folder /%s keeps its permissions: "+
					"to close it to other users too, run `chmod o=` on it.\n", readable(bucket))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&list, "list", false, "let anybody list its keys too")
	cmd.Flags().BoolVar(&off, "off", false, "make it private again")
	return cmd
}

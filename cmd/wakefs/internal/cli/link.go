package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newLink() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "link",
		Short: "List, add and remove links with which anybody can upload to a folder",
		Long: `Manage upload links. With one, somebody without an account adds files below one folder, in a
browser or with curl. A link shows nothing of the folder, and replaces nothing in it. Each node
that serves the console takes the uploads.`,
		Example: `  wakefs link add /inbox/acme --user ada
  wakefs link list
  wakefs link remove 4kq7xw2m`,
	}
	cmd.AddCommand(newList(admin.ListLinks, "List the upload links", printLinks), newLinkAdd(), newLinkRemove())
	return cmd
}

func newLinkAdd() *cobra.Command {
	var (
		life, size, files string
		asJSON            bool
	)
	q := admin.LinkRequest{Create: true}
	cmd := &cobra.Command{
		Use:   "add FOLDER",
		Short: "Make an upload link, and print its URL",
		Long: `Make an upload link, and print its URL, which is not shown again. The link adds files with the
rights that its user has at that time. A folder that does not exist is made, and given to the user.`,
		Example: `  wakefs link add /inbox/acme --user ada
  wakefs link add /inbox/lab --expires 365d --size 2TiB --files 1000000`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if err := q.ParseTerms(life, size, files); err != nil {
				return usagef("%w", err)
			}
			at, err := locate(cmd.Context(), a[0])
			if err != nil {
				return err
			}

			q.Folder = []byte(at.path)
			l, err := call(cmd.Context(), admin.AddLink, q)
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), l)
			}
			return printNewLink(cmd.OutOrStdout(), cmd.ErrOrStderr(), l)
		},
	}
	f := cmd.Flags()
	f.StringVar(&q.User, "user", "", "the user whose rights the link has (default: the folder's owner)")
	f.StringVar(&life, "expires", admin.DefaultLinkLife, "how long the link works, such as 12h or 30d")
	f.StringVar(&size, "size", admin.DefaultLinkSize, "the most bytes of all its files together")
	f.StringVar(&files, "files", admin.DefaultLinkFiles, "the most files")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// printNewLink prints only the URL to out, so that a script can take it.
func printNewLink(out, remarks io.Writer, l admin.UploadLink) error {
	fmt.Fprintf(remarks, "The link %s adds up to %s and %s to %s as %s, until %s.\n", l.ID,
		plural(int(l.MaxFiles), "file", "files"), humanize.IBytes(uint64(l.MaxBytes)), readable(l.Folder), l.Who(), linkExpiry(l))
	if strings.HasPrefix(l.URL, "/") {
		fmt.Fprintln(remarks, "This node serves no console (--web), so put the address of one that does in front of it.")
	}
	_, err := fmt.Fprintln(out, l.URL)
	return err
}

func linkExpiry(l admin.UploadLink) string { return l.Expires.Local().Format("2006-01-02 15:04") }

func newLinkRemove() *cobra.Command {
	return &cobra.Command{
		Use:   "remove ID|URL",
		Short: "Revoke an upload link",
		Long:  "Revoke an upload link on all nodes. Uploads that are under way fail, and the files that it has brought stay.",
		Args:  args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			l, err := call(cmd.Context(), admin.RemoveLink, admin.LinkRequest{ID: admin.LinkIDIn(a[0])})
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "Removed the link %s. The files in %s stay.\n", l.ID, readable(l.Folder))
			return err
		},
	}
}

func printLinks(out io.Writer, list []admin.UploadLink) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(out, "No upload links: `wakefs link add FOLDER` makes one.")
		return err
	}

	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ID\tFOLDER\tUSER\tSTATE\tFILES\tSIZE\tEXPIRES")
	for _, l := range list {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d of %d\t%s of %s\t%s\n", l.ID, readable(l.Folder), l.Who(), l.State,
			l.Files, l.MaxFiles, humanize.IBytes(uint64(l.Bytes)), humanize.IBytes(uint64(l.MaxBytes)), linkExpiry(l))
	}
	return w.Flush()
}

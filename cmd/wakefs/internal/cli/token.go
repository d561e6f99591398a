package cli

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
)

func newToken() *cobra.Command {
	cmd := newTokenAdd() // without a subcommand, it adds a token
	cmd.Use = "token"
	cmd.Short = "List, add and remove the tokens that let other machines mount or join"
	cmd.Long = cmd.Short + `. Without a command,
it does the same as "wakefs token add".`
	cmd.Args = subcommand
	cmd.AddCommand(newList("token.list", "List the tokens and the machines that used them", printTokens),
		newTokenAdd(), newTokenRemove())
	return cmd
}

func newTokenAdd() *cobra.Command {
	q := admin.TokenRequest{Expires: 24 * time.Hour}
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "add",
		Short: "Print a new token that lets another machine mount or join",
		Long: `Print a token that lets another machine mount the file system or, with --role node, join the
cluster. It can be used once, before it expires. The machine then stays admitted until the token
is removed. That machine's UIDs are trusted as they are, including root.
A node is trusted with everything.`,
		Example: `  wakefs token add             # on a node, which runs with --listen 0.0.0.0:7400
  wakefs mount box:7400 /mnt/wakefs --token wakefs1.…    # on the other machine
  wakefs token add --role node
  wakefs up --data DIR --disk /disk1 --join box:7400 --token wakefs1.…`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if q.Expires <= 0 || q.Expires > admin.MaxTokenLife {
				return usagef("--expires %v: need a time up to %v, such as 24h", q.Expires, admin.MaxTokenLife)
			}
			if _, ok := trust.RoleOf(q.Role); !ok {
				return usagef("--role %s: need mount or node", q.Role)
			}
			t, err := call[admin.Token](cmd.Context(), "token.new", q)
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), t)
			}
			fmt.Fprintln(cmd.OutOrStdout(), t.Text)
			return nil
		},
	}
	cmd.Flags().DurationVar(&q.Expires, "expires", q.Expires, "how long the token can be used")
	cmd.Flags().StringVar(&q.Role, "role", "mount", "the machine's role: mount, or node to store data (wakefs up --join)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newTokenRemove() *cobra.Command {
	return &cobra.Command{
		Use: "remove ID...", Aliases: []string{"revoke"},
		Short: "Remove tokens, and revoke the access of the machines that used them",
		Args:  args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			var all error
			for _, id := range a {
				_, err := call[struct{}](cmd.Context(), "token.revoke", admin.TokenRequest{ID: id})
				all = errors.Join(all, err)
			}
			return all
		},
	}
}

func printTokens(out io.Writer, list []trust.Member) error {
	if len(list) == 0 {
		fmt.Fprintln(out, "No tokens. `wakefs token add` makes one.")
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ID\tMADE\tUSED")
	for _, m := range list {
		used := "by " + m.Name + " " + humanize.Time(m.Joined)
		switch {
		case m.Name != "":
		case time.Now().After(m.Expires):
			used = "never; it has expired"
		default:
			used = "not yet; it expires " + humanize.Time(m.Expires)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", m.ID, humanize.Time(m.Created), used)
	}
	return w.Flush()
}

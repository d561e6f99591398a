package cli

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

func newToken() *cobra.Command {
	cmd := newTokenAdd() // without a subcommand, it adds a token
	cmd.Use = "token"
	cmd.Short = "List, add and remove the tokens that let other machines mount or join"
	cmd.Long = cmd.Short + `. Without a command,
it does the same as "wakefs token add".`
	cmd.Args = subcommand
	cmd.AddCommand(newList(admin.ListTokens, "List the tokens and the machines that used them", printTokens),
		newTokenAdd(), newTokenRemove())
	return cmd
}

func newTokenAdd() *cobra.Command {
	q := admin.TokenRequest{Expires: 24 * time.Hour}
	var asJSON, allFiles bool
	cmd := &cobra.Command{
		Use:   "add",
		Short: "Print a new token that lets another machine mount or join",
		Long: `Print a token that lets another machine mount the file system or, with --role node, join the
cluster. It can be used before it expires, and only once unless it is --reusable. A machine then
stays admitted until the token is removed.

With --folder, the machine reads nothing outside that folder, and changes only what is inside, as
one user could. The nodes enforce that. With --all-files, it also reaches functions and secrets, and
its UIDs are trusted as they are, including root. A node is trusted with everything.

The mount of a token for one folder has no .past and no --cache. Run git there as the token's user.
The locks of a read-only machine can make writers wait.`,
		Example: `  wakefs token add --folder /inbox/lab --user lab    # on a node, which runs with --listen 0.0.0.0:7400
  wakefs mount box:7400 /mnt/wakefs --token wakefs1.…    # on the other machine
  wakefs token add --all-files --reusable --read-only
  wakefs token add --role node
  wakefs up --data DIR --disk /disk1 --join box:7400 --token wakefs1.…`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if q.Expires <= 0 || q.Expires > admin.MaxTokenLife {
				return usagef("--expires %v: need a time up to %v, such as 24h", q.Expires, admin.MaxTokenLife)
			}
			role, ok := trust.RoleOf(q.Role)
			if !ok {
				return usagef("--role %s: need mount or node", q.Role)
			}
			if err := q.Check(role); err != nil {
				return usagef("%v", err)
			}
			if q.Reusable && !cmd.Flags().Changed("expires") {
				q.Expires = 0
			}
			if cmd.Flags().Changed("folder") && q.Folder == "" { // as from a variable that is not set
				return usagef("--folder is empty: need a path such as /inbox/lab")
			}
			if allFiles && q.Folder != "" {
				return usagef("--folder and --all-files contradict each other: give one")
			}
			if role == fs.MountMember && !allFiles && q.Folder == "" {
				return usagef("say what the token is for: --folder PATH, --all-files, or --role node")
			}
			if q.User != "" {
				uid, gids, err := parseIdentity(cmd.Context(), q.User)
				if err != nil {
					return usagef("--user %s: %w; need USER or UID[:GID[:GID…]]", q.User, err)
				}
				q.User = accesskey.FormatIdentity(uid, gids)
			}

			t, err := call(cmd.Context(), q.Method(), q)
			if err != nil {
				return err
			}
			if t.Warning != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", t.Warning)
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
	cmd.Flags().StringVar(&q.Folder, "folder", "", "confine the machine to this folder of the file system, such as /inbox/lab")
	cmd.Flags().BoolVar(&allFiles, "all-files", false, "let the machine reach all files, as any user")
	cmd.Flags().StringVar(&q.User, "user", "",
		"with --folder, the user that it acts as: a name, or UID[:GID[:GID…]] (default: the folder's owner)")
	cmd.Flags().BoolVar(&q.Reusable, "reusable", false,
		"let any number of machines mount with the token; it expires only if --expires is given")
	cmd.Flags().BoolVar(&q.ReadOnly, "read-only", false, "let the machine change no file")
	cmd.Flags().BoolVar(&q.Quotas, "quotas", false, "let the machine also set quotas, as the Kubernetes driver does")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newTokenRemove() *cobra.Command {
	return &cobra.Command{
		Use:   "remove ID...",
		Short: "Remove tokens, and revoke the access of the machines that used them",
		Long: `Remove tokens, and revoke the access of the machines that used them. Give the ID that
"wakefs token list" shows, or the token itself.`,
		Args: args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			var all error
			for _, id := range a {
				_, err := call(cmd.Context(), admin.RevokeToken, admin.TokenRequest{ID: trust.IDIn(id)})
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
	admitted := map[string]int{} // by the ID of the reusable token
	for _, m := range list {
		admitted[m.Token]++
	}
	for _, m := range list {
		used := tokenUse(&m, admitted[m.ID])
		if m.Folder != "" {
			used += fmt.Sprintf("; only %s, as uid %d", m.Folder, m.UID)
		}
		if m.Suspended {
			used += "; suspended with its user"
		}
		if m.ReadOnly {
			used += "; read-only"
		}
		if m.Quotas {
			used += "; may set quotas"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", m.ID, humanize.Time(m.Created), used)
	}
	return w.Flush()
}

// tokenUse says which machine has used a token or, if it is reusable, how many.
func tokenUse(m *trust.Member, admitted int) string {
	reused := "by " + english.Plural(admitted, "machine", "")
	expired := !m.Expires.IsZero() && time.Now().After(m.Expires)
	switch {
	case m.Token != "":
		return "by " + m.Name + " " + humanize.Time(m.Joined) + ", with the token " + m.Token
	case m.Name != "":
		return "by " + m.Name + " " + humanize.Time(m.Joined)
	case m.Reusable && expired:
		return reused + "; it has expired"
	case m.Reusable && m.Expires.IsZero():
		return reused + "; reusable"
	case m.Reusable:
		return reused + "; reusable until " + humanize.Time(m.Expires)
	case expired:
		return "never; it has expired"
	}
	return "not yet; it expires " + humanize.Time(m.Expires)
}

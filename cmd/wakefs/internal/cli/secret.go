package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

func newSecret() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "secret",
		Short: "List, add and remove keys and passwords for functions",
		Long: `Manage keys and passwords for functions. A function reads one with c.Secret(NAME) if its
script declares //wake:secret NAME and belongs to the secret's owner or to root. Secrets are
stored in the node's data directory, readable only by its user, and are redacted to *** in the
output and errors of functions.`,
	}
	cmd.AddCommand(newList(admin.ListSecrets, "List the names of the secrets", printSecrets), newSecretAdd(), &cobra.Command{
		Use: "remove NAME", Short: "Remove a secret", Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			_, err := call(cmd.Context(), admin.RemoveSecret, admin.SecretRequest{Name: a[0]})
			return err
		},
	})
	return cmd
}

func newSecretAdd() *cobra.Command {
	var file string
	var q admin.SecretRequest
	cmd := &cobra.Command{
		Use: "add NAME", Aliases: []string{"set"},
		Short:   "Add or replace a secret, from standard input, without the final newline",
		Args:    args(cobra.ExactArgs(1)),
		Example: "  printf %s \"$KEY\" | wakefs secret add webhook-key\n  wakefs secret add webhook-key --file key.txt",
		RunE: func(cmd *cobra.Command, a []string) error {
			if err := script.CheckSecretName(a[0]); err != nil {
				return usagef("%w", err)
			}
			in := cmd.InOrStdin()
			if file != "" {
				f, err := os.Open(file)
				if err != nil {
					return err
				}
				defer f.Close() // it was only read
				in = f
			}
			b, err := io.ReadAll(io.LimitReader(in, 1<<20))
			if err != nil {
				return err
			}
			if !cmd.Flags().Changed("owner") {
				q.Owner = uint32(os.Getuid())
			}
			q.Name, q.Value = a[0], strings.TrimSuffix(strings.TrimSuffix(string(b), "\n"), "\r")
			_, err = call(cmd.Context(), admin.AddSecret, q)
			return err
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "a file that holds the value")
	cmd.Flags().Uint32Var(&q.Owner, "owner", 0, "UID whose functions may use it, in addition to root's (default: you)")
	return cmd
}

func printSecrets(out io.Writer, list []funcapi.SecretInfo) error {
	if len(list) == 0 {
		fmt.Fprintln(out, "No secrets.")
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tOWNER\tSET")
	for _, s := range list {
		fmt.Fprintf(w, "%s\tuid %d\t%s\n", s.Name, s.Owner, humanize.Time(s.Set))
	}
	return w.Flush()
}

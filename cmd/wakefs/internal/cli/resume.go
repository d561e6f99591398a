package cli

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newResume() *cobra.Command {
	var q admin.ResumeRequest
	cmd := &cobra.Command{
		Use:   "resume [NAME...]",
		Short: "Let users, keys, tokens and links work again after a restore",
		Long: `Let users, keys, tokens, upload links and public buckets work again after a restore or recovery.
All are held then, because the metadata may still have those that you had removed. Without a name
or --all, the command lists what is held and changes nothing.`,
		Example: "  wakefs resume\n  wakefs resume user:ada key:laptop\n  wakefs resume --all",
		Args:    args(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, names []string) error {
			if q.All && len(names) > 0 {
				return usagef("give either names or --all")
			}
			if !q.All && len(names) == 0 {
				held, err := call(cmd.Context(), admin.ListHeld, admin.None{})
				if err != nil {
					return err
				}
				return printHeld(cmd.OutOrStdout(), "HELD", held, resumeAdvice)
			}

			q.Names = names
			resumed, err := call(cmd.Context(), admin.ResumeHeld, q)
			if err != nil {
				return err
			}
			return printHeld(cmd.OutOrStdout(), "RESUMED", resumed, "")
		},
	}
	cmd.Flags().BoolVar(&q.All, "all", false, "resume everything that is held")
	return cmd
}

const resumeAdvice = `
These are as they were in the restored metadata, and so are passwords and permissions.
First repeat what you had taken back since, with wakefs user suspend, user remove,
s3 key remove, token remove, link remove or s3 public --off. Then run: wakefs resume --all
`

func printHeld(out io.Writer, heading string, list []admin.HeldCredential, advice string) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(out, "Nothing is held.")
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s\tWHAT\n", heading)
	for _, c := range list {
		fmt.Fprintf(w, "%s\t%s\n", readable(c.Name), readable(c.What))
	}
	fmt.Fprint(w, advice)
	return w.Flush()
}

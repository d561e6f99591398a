package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newUpgrade() *cobra.Command {
	var yes, asJSON bool
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Give the file system the newest metadata format; there is no way back",
		Long: `Give the file system the newest metadata format. With it, wakefs frees overwritten data that clones
and snapshots share, finds such data without reading all files, and offers "wakefs protect".

There is no way back: earlier releases refuse the metadata afterwards, and the backups made from
then on. Every node must be running this release. Files stay in use meanwhile. If the command or the
leader is interrupted, the upgrade continues by itself; run the command again to wait for it.

The command also says if the nodes still run different releases.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			format, err := runUpgrade(cmd, yes)
			if err != nil {
				return err
			}
			st, err := call(cmd.Context(), admin.GetStatus, admin.None{})
			if err != nil {
				return err
			}

			unfinished := whyUnfinished(&st)
			if asJSON {
				return printJSON(cmd.OutOrStdout(), struct {
					admin.Format
					Unfinished []string `json:"unfinished,omitempty"`
				}{format, unfinished})
			}
			fmt.Fprintf(cmd.OutOrStdout(), "The metadata has format %d, the newest.\n", format.Newest)
			for _, why := range unfinished {
				fmt.Fprintf(cmd.OutOrStdout(), "The upgrade is not finished: %s.\n", readable(why))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// whyUnfinished returns the reasons why the nodes are not known to run one release.
func whyUnfinished(st *admin.Status) (reasons []string) {
	remarkOnOwnNode(st)
	for _, remark := range st.Remarks {
		if remark.Kind == admin.RemarkMixedReleases {
			reasons = append(reasons, remark.String())
		}
	}
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Unresponsive && n.Addr != "" {
			reasons = append(reasons, "node "+displayName(n, st.Nodes)+" does not respond, so its release is unknown")
		}
	}
	return reasons
}

// ownNodeIsEarlier is the remark on a node that is too old to name any releases.
var ownNodeIsEarlier = admin.Problem{
	Kind: admin.RemarkMixedReleases, What: "this node runs an earlier release than this command", Advice: "restart it with this one",
}

// remarkOnOwnNode adds ownNodeIsEarlier to the status of such a node.
func remarkOnOwnNode(st *admin.Status) {
	if len(admin.Releases(st.Nodes)) == 0 {
		st.Remarks = append(st.Remarks, ownNodeIsEarlier)
	}
}

func runUpgrade(cmd *cobra.Command, yes bool) (admin.Format, error) {
	format, err := call(cmd.Context(), admin.UpgradeFormat, admin.UpgradeRequest{Check: true})
	if err != nil || format.State == admin.FormatNewest {
		return format, err
	}
	if format.State == admin.FormatOld {
		fmt.Fprintf(cmd.ErrOrStderr(), "There is no way back: earlier releases cannot open metadata format %d.\n", format.Newest)
		if err := confirmUpgrade(cmd.ErrOrStderr(), yes); err != nil {
			return format, err
		}
	}
	return call(cmd.Context(), admin.UpgradeFormat, admin.UpgradeRequest{})
}

func confirmUpgrade(prompt io.Writer, yes bool) error {
	if yes {
		return nil
	}
	if !isTerminal(os.Stdin) {
		return usagef("nothing was changed; to upgrade, run `%s`", commandLine("upgrade", "--yes"))
	}
	return askYes(prompt, "Upgrade now?")
}

// askYes asks a question on the terminal, and returns an error unless the reply is yes.
func askYes(prompt io.Writer, question string) error {
	fmt.Fprint(prompt, question, " [y/N] ")
	line, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if err != nil && err != io.EOF {
		return err
	}
	if reply := strings.ToLower(strings.TrimSpace(line)); reply != "y" && reply != "yes" {
		return errors.New("nothing was changed")
	}
	return nil
}

package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newUpgrade() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Check that an upgrade is finished",
		Long: `Check that an upgrade is finished: that all nodes run one release, and that the metadata has the
newest format. Otherwise the exit code is 7.

The first upgraded node that leads raises an earlier format by itself, before it serves. While a
node of the previous release leads, this command has that node raise the format.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			format, err := call(cmd.Context(), admin.UpgradeFormat, admin.UpgradeRequest{})
			if err != nil {
				return err
			}
			st, err := call(cmd.Context(), admin.GetStatus, admin.None{})
			if err != nil {
				return err
			}

			return reportUpgrade(cmd.OutOrStdout(), format, whyUnfinished(&st), asJSON)
		},
	}
	cmd.Flags().Bool("yes", false, "has no effect: the command never asks")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// reportUpgrade prints the format, and fails if there are reasons why the upgrade is unfinished.
func reportUpgrade(out io.Writer, format admin.Format, unfinished []string, asJSON bool) error {
	if asJSON {
		err := printJSON(out, struct {
			admin.Format
			Unfinished []string `json:"unfinished,omitempty"`
		}{format, unfinished})
		if err != nil {
			return err
		}
	} else {
		fmt.Fprintf(out, "The metadata has format %d, the newest.\n", format.Newest)
	}

	if len(unfinished) == 0 {
		return nil
	}
	return &exitError{exitAttention, errors.New("the upgrade is not finished: " + readable(strings.Join(unfinished, "; ")))}
}

// whyUnfinished returns the reasons why the nodes are not known to run one release.
func whyUnfinished(st *admin.Status) (reasons []string) {
	for _, remark := range st.Remarks {
		if remark.Kind == admin.RemarkMixedReleases {
			reasons = append(reasons, remark.String())
		}
	}
	for i := range st.Nodes {
		switch n := &st.Nodes[i]; {
		case n.Unresponsive && n.Release != "":
			reasons = append(reasons, "node "+displayName(n, st.Nodes)+" is refused for its release")
		case n.Unresponsive && n.Addr != "":
			reasons = append(reasons, "node "+displayName(n, st.Nodes)+" does not respond, so its release is unknown")
		}
	}
	return reasons
}

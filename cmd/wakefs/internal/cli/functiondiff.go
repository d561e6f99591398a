package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newTriggerDiff() *cobra.Command {
	return &cobra.Command{
		Use: "diff NAME [VERSION]", Short: "Print how the live script differs from the previous version, or a named one",
		Args: args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			live, err := call(cmd.Context(), admin.ShowFunction, admin.FunctionRequest{Trigger: a[0]})
			if err != nil {
				return err
			}
			version := ""
			if len(a) == 2 {
				version = a[1]
			} else {
				for _, v := range live.Versions {
					if v.Version != live.Version {
						version = v.Version
						break
					}
				}
			}
			if live.Version == "" || version == "" {
				return fmt.Errorf("%s has no other version to compare with; see `wakefs function history %s`", a[0], a[0])
			}
			other, err := call(cmd.Context(), admin.ShowFunction,
				admin.FunctionRequest{Trigger: a[0], Version: version})
			if err != nil {
				return err
			}
			for _, v := range other.Versions {
				if strings.HasPrefix(v.Version, version) {
					version = v.Version
				}
			}
			text, err := admin.Diff(short(version), short(live.Version), other.Files, live.Files)
			fmt.Fprint(cmd.OutOrStdout(), text)
			return err
		},
	}
}

package cli

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newWeb() *cobra.Command {
	var q admin.WebRequest
	cmd := &cobra.Command{
		Use:   "web",
		Short: "Print a link that logs in to the console",
		Long: `Print a link that logs in to this node's console, as an administrator. It works once, within
ten minutes. The node must run with --web. Others log in with a password (see "wakefs user")
or an access key.

A login by link or key is valid on one node only, for seven days.`,
		Example: "  xdg-open \"$(wakefs web)\"",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			link, err := call(cmd.Context(), admin.LinkToConsole, q)
			if err == nil && !q.LogOut {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), link)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&q.LogOut, "log-out", false, "end all logins to this node's console instead, and those of users on all nodes")
	return cmd
}

// consoleGreeting returns what `up` says about its console. Only a terminal gets a link that logs
// in, because others may read a log.
func consoleGreeting(n *node.Node) string {
	if _, err := unix.IoctlGetTermios(int(os.Stdout.Fd()), unix.TCGETS); err == nil {
		return n.ConsoleLink()
	}
	return n.ConsoleURL() + " (`" + commandLine("web") + "` prints a link that logs in)"
}

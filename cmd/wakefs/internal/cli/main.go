// Package cli implements the wakefs command line, with one file for each command or group of
// commands. `up` and `mount` run a node or a mount (package fs/node) in the foreground. Most other
// commands send a request to a node's admin socket and print the response.
package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/manpage"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// The exit codes. The help text lists them too.
const (
	exitOK      = 0
	exitFailed  = 1
	exitUsage   = 2
	exitNoNode  = 3
	exitDamaged = 4
	exitRemoved = 5
)

// Main runs the command in os.Args and exits the process.
func Main() {
	worker.Main() // does not return in a worker process
	ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
	switch {
	case signal.Ignored(syscall.SIGHUP): // as under nohup
	case hasTerminal():
		ends = append(ends, syscall.SIGHUP)
	default: // Without a terminal, SIGHUP asks a service to reload, which a node does not need.
		// not signal.Ignore, which child processes inherit
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), ends...)
	do := run
	if isMountHelper(os.Args[0]) {
		do = mountHelper
	}
	code := do(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

// hasTerminal reports whether the process has a controlling terminal.
func hasTerminal() bool {
	tty, err := os.Open("/dev/tty")
	if err == nil {
		_ = tty.Close() // nothing was written
	}
	return err == nil
}

func run(ctx context.Context, args []string) int {
	root := NewRoot()
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitOK
	}
	fmt.Fprintln(printable(os.Stderr), "wakefs: "+err.Error())
	var coded *exitError
	switch {
	case errors.As(err, &coded):
		return coded.code
	case isUsage(err):
		return exitUsage
	}
	return exitFailed
}

// exitError is an error with a specific exit code.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// usageError is a mistake in the command line.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

func isUsage(err error) bool {
	var u *usageError
	var c *node.ConfigError
	return errors.As(err, &u) || errors.As(err, &c)
}

func usagef(format string, args ...any) error { return &usageError{fmt.Errorf(format, args...)} }

// dataDir is the value of --data, and dataFlag the flag itself.
var (
	dataDir  string
	dataFlag *pflag.Flag
)

// NewRoot returns the tree of commands.
func NewRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "wakefs",
		Short: "A distributed filesystem that wakes your code",
		Long: `wakefs is a distributed filesystem that wakes your code: drop a file into a mounted
directory and a Go function from its triggers folder runs on it, within a budget,
with effects that happen exactly once.

  wakefs up --mount mnt --samples      one node with everything, in the foreground
  cp photo.jpg mnt/photos/             …and mnt/photos/thumbs/photo.jpg appears

Exit codes: 0 done, 1 failed, 2 wrong usage, 3 no node answers, 4 damage was found,
5 this node was removed from the cluster, or fenced because its metadata is outdated.`,
		SilenceUsage: true, SilenceErrors: true,
		Args:    subcommand,
		Version: versionText(),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().Bool("version", false, "print the version")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usagef("%w%s; see `%s --help`", err, nearFlag(cmd, err), cmd.CommandPath())
	})
	def := os.Getenv("WAKEFS_DATA")
	if def == "" {
		def = "./.wakefs"
	}
	root.PersistentFlags().StringVar(&dataDir, "data", def, "data directory of the node (or $WAKEFS_DATA)")
	if err := root.MarkPersistentFlagDirname("data"); err != nil {
		panic(err) // the flag is not defined
	}
	dataFlag = root.PersistentFlags().Lookup("data")
	// These commands write binary data or control the terminal. The output of all others is
	// sanitized.
	root.AddCommand(newUp(), newMount(), newStatus(), newWatch(), newCp(), newBackup(),
		manpage.Command(serviceFile, args(cobra.NoArgs)))
	for _, cmd := range []*cobra.Command{
		newUmount(), newTrigger(), newSecret(), newS3(), newToken(), newNodes(), newExplain(), newFsck(),
		newLog(), newUndo(), newQuota(), newWeb(), newProtect(), newUpgrade(), newDisk(),
		newSnapshot(), newHistory(), newRestore(), newRecover(), newVersion(),
	} {
		cmd.SetOut(printableWriter(root.OutOrStdout))
		cmd.SetErr(printableWriter(root.ErrOrStderr))
		root.AddCommand(cmd)
	}
	completeArgs(root)
	return root
}

// subcommand rejects the arguments of a command that only groups subcommands.
func subcommand(cmd *cobra.Command, a []string) error {
	if len(a) == 0 {
		return nil
	}
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(append(names, c.Name()), c.Aliases...)
		}
	}
	return usagef("unknown command %q%s; see `%s --help`", a[0], script.DidYouMean(a[0], names), cmd.CommandPath())
}

// nearFlag suggests a flag that is spelled like the unknown one.
func nearFlag(cmd *cobra.Command, err error) string {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return ""
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, "--"+f.Name)
		}
	})
	return script.DidYouMean("--"+unknown.GetSpecifiedName(), names)
}

// args wraps an argument check so that its errors are usage errors.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		if err := check(cmd, a); err != nil {
			return usagef("%w; see `%s --help`", err, cmd.CommandPath())
		}
		return nil
	}
}

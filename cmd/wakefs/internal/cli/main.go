// Package cli implements the wakefs command line, with one file for each command or group of
// commands. `up` runs a node (package node) in the foreground, and `mount` a mount (fs/node).
// Most other commands send a request to a node's admin socket and print the response.
package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/manpage"
	"github.com/wakefs/wakefs/triggers/worker"
)

// The exit codes. The help text lists them too.
const (
	exitOK        = 0
	exitFailed    = 1
	exitUsage     = 2
	exitNoNode    = 3
	exitDamaged   = 4
	exitRemoved   = 5
	exitDiffers   = 6
	exitAttention = 7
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
	ctx, stop := signalContext(ends)
	do := exitCodeOf
	if isMountHelper(os.Args[0]) {
		do = mountHelper
	}
	code := do(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

// signalled is the cause of a context that a signal has ended.
type signalled struct{ os.Signal }

func (s signalled) Error() string { return s.String() + " signal received" }
func (s signalled) Unwrap() error { return context.Canceled }

// signalContext is like signal.NotifyContext, whose cause names the signal only in its text.
func signalContext(ends []os.Signal) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	received := make(chan os.Signal, 1)
	signal.Notify(received, ends...)
	go func() { cancel(signalled{<-received}) }()
	return ctx, func() {
		signal.Stop(received)
		cancel(nil)
	}
}

// hasTerminal reports whether the process has a controlling terminal.
func hasTerminal() bool {
	tty, err := os.Open("/dev/tty")
	if err == nil {
		_ = tty.Close() // nothing was written
	}
	return err == nil
}

func exitCodeOf(ctx context.Context, args []string) int {
	err := execute(ctx, NewRoot(), args)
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

// execute runs a command line.
func execute(ctx context.Context, root *cobra.Command, args []string) error {
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil && cmd.Flags().Changed("help") { // cobra has not looked at the arguments
		return mistyped(cmd, cmd.Flags().Args())
	}
	return err
}

// exitError is an error with a specific exit code.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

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

  wakefs up --mount mnt --sample thumbnail     a node with one function, in the foreground
  cp photo.jpg mnt/photos/                     …and mnt/photos/thumbs/photo.jpg appears

Exit codes: 0 done, 1 failed, 2 wrong usage, 3 no node responds, 4 damage was found,
5 this node was removed from the cluster, or fenced because its metadata is outdated,
6 a dry run of function apply found differences, 7 a person is needed, as --check or
function wait has found.`,
		SilenceUsage: true, SilenceErrors: true,
		Version: versionText(),
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().Bool("version", false, "print the version")
	root.SetFlagErrorFunc(flagError)
	root.SetUsageFunc(printUsage)
	def := os.Getenv("WAKEFS_DATA")
	if def == "" {
		def = "./.wakefs"
	}
	root.PersistentFlags().StringVar(&dataDir, "data", def, "data directory of the node (or $WAKEFS_DATA)")
	if err := root.MarkPersistentFlagDirname("data"); err != nil {
		panic(err) // the flag is not defined
	}
	dataFlag, through = root.PersistentFlags().Lookup("data"), nil
	cobra.EnableCommandSorting = false
	addCommands(root, "Run and mount", newUp(), newStatus(), newWeb(), newMount(), newUmount(), newKeep())
	addCommands(root, "Functions and events", newTrigger(), newSecret(), newWatch())
	addCommands(root, "Files and their history", newCp(), newLog(), newUndo(), newSnapshot(), newHistory(), newQuota())
	addCommands(root, "Access", newUser(), newLink(), newS3(), newToken())
	addCommands(root, "Disks and machines", newDisk(), newNodes(), newProtect(), newExplain(), newUpgrade())
	addCommands(root, "Check, back up and restore", newFsck(), newBackup(), newOffsite(), newRestore(), newRecover(), newResume())
	addCommands(root, "Other", newVersion(), manpage.Command(serviceFile, args(cobra.NoArgs)))
	// These commands write binary data or control the terminal. The output of all others is
	// sanitized.
	raw := []string{"up", "mount", "keep", "status", "watch", "cp", "backup", "man"}
	for _, cmd := range root.Commands() {
		if !slices.Contains(raw, cmd.Name()) {
			cmd.SetOut(printableWriter(root.OutOrStdout))
			cmd.SetErr(printableWriter(root.ErrOrStderr))
		}
	}
	completeArgs(root)
	root.SetHelpCommandGroupID("Other")
	root.SetCompletionCommandGroupID("Other")
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	checkUsage(root)
	return root
}

package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// usageError is a mistake in the command line.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

func isUsage(err error) bool {
	var u *usageError
	var c *fs.ConfigError
	return errors.As(err, &u) || errors.As(err, &c)
}

func usagef(format string, args ...any) error { return &usageError{fmt.Errorf(format, args...)} }

// args wraps an argument check so that its errors are usage errors.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		if err := check(cmd, a); err != nil {
			return usagef("%w; see `%s --help`", err, cmd.CommandPath())
		}
		return nil
	}
}

// checkUsage makes every command at or below cmd refuse arguments that it does not expect. A
// command that only groups others prints its help. Left alone, cobra would print the help for a
// mistyped subcommand too, and report success.
func checkUsage(cmd *cobra.Command) {
	cmd.InitDefaultHelpFlag() // or else a command after --help is taken for its value
	switch {
	case !cmd.Runnable():
		cmd.Args = subcommand
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	case cmd.Name() == "help":
		cmd.Args = helpTopic
	case cmd.HasParent() && cmd.Parent().Name() == "completion":
		cmd.Args = args(cobra.NoArgs)
	}
	for _, c := range cmd.Commands() {
		checkUsage(c)
	}
}

// subcommand rejects the arguments of a command that takes only subcommands.
func subcommand(cmd *cobra.Command, a []string) error {
	if len(a) == 0 {
		return nil
	}
	return usagef("unknown command %q%s; see `%s --help`", a[0], nearCommand(cmd, a[0]), cmd.CommandPath())
}

// helpTopic checks the arguments of `wakefs help`.
func helpTopic(help *cobra.Command, a []string) error {
	cmd, rest, err := help.Root().Find(a)
	if err != nil {
		return &usageError{err}
	}
	return mistyped(cmd, rest)
}

// mistyped returns an error if cmd got arguments in place of one of its subcommands.
func mistyped(cmd *cobra.Command, a []string) error {
	if !cmd.HasSubCommands() {
		return nil
	}
	return cmd.ValidateArgs(a)
}

// synonyms has other words that people type for a command. They are only for suggestions.
var synonyms = map[string][]string{
	"add":      {"create"},
	"disable":  {"pause"},
	"enable":   {"resume"},
	"function": {"trigger"},
	"new":      {"add", "create"},
	"remove":   {"delete", "forget", "revoke", "rm"},
}

// nearCommand suggests a subcommand that is spelled like word, or has such an alias or synonym.
func nearCommand(cmd *cobra.Command, word string) string {
	var spellings []string
	names := map[string]string{}
	for _, c := range cmd.Commands() {
		if c.Hidden {
			continue
		}
		if slices.Contains(synonyms[c.Name()], word) {
			return " (did you mean " + c.Name() + "?)"
		}
		for _, spelling := range append([]string{c.Name()}, c.Aliases...) {
			spellings = append(spellings, spelling)
			names[spelling] = c.Name()
		}
	}
	if near := script.Nearest(word, spellings); near != "" {
		return " (did you mean " + names[near] + "?)"
	}
	return ""
}

// flagError explains an error in the flags. They may be those of a mistyped subcommand.
func flagError(cmd *cobra.Command, err error) error {
	if err := mistyped(cmd, cmd.Flags().Args()); err != nil {
		return err
	}
	return usagef("%w%s; see `%s --help`", err, nearFlag(cmd, err), cmd.CommandPath())
}

// nearFlag suggests a flag that is spelled like the unknown one.
func nearFlag(cmd *cobra.Command, err error) string {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return ""
	}
	if why := dockerFlags[unknown.GetSpecifiedName()]; why != "" && cmd.Flags().Lookup("image") != nil {
		return " (" + why + ")"
	}

	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, "--"+f.Name)
		}
	})
	return script.DidYouMean("--"+unknown.GetSpecifiedName(), names)
}

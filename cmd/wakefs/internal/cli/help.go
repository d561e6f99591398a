package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The help lists commands and flags under headings, in the order in which they are defined, which
// is the order in which users need them.

// helpWidth is the column at which the descriptions of flags wrap.
const helpWidth = 100

// flagHeading is the annotation that holds the heading under which a flag is listed.
const flagHeading = "wakefs_heading"

// addCommands adds subcommands that the help lists under a heading.
func addCommands(to *cobra.Command, heading string, commands ...*cobra.Command) {
	to.AddGroup(&cobra.Group{ID: heading, Title: heading})
	for _, c := range commands {
		c.GroupID = heading
		to.AddCommand(c)
	}
}

// addFlags adds the flags that define creates, which the help lists under a heading.
func addFlags(to *cobra.Command, heading string, define func(*pflag.FlagSet)) {
	set := newFlagSet()
	define(set)
	set.VisitAll(func(f *pflag.Flag) { f.Annotations = map[string][]string{flagHeading: {heading}} })
	to.Flags().SortFlags = false
	to.Flags().AddFlagSet(set)
}

func newFlagSet() *pflag.FlagSet {
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	set.SortFlags = false
	return set
}

// printUsage prints the part of a command's help that follows its description.
func printUsage(cmd *cobra.Command) error {
	out := cmd.OutOrStderr()
	usage := cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		usage = strings.Replace(usage, cmd.CommandPath(), cmd.CommandPath()+" COMMAND", 1)
		if cmd.Use != cmd.Name() { // it takes arguments of its own
			usage = cmd.UseLine() + "\n  " + cmd.CommandPath() + " COMMAND [flags]"
		}
	}
	fmt.Fprintf(out, "Usage:\n  %s\n", usage)
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(out, "\nAliases:\n  %s\n", cmd.NameAndAliases())
	}
	if cmd.HasExample() {
		fmt.Fprintf(out, "\nExamples:\n%s\n", cmd.Example)
	}
	printCommands(out, cmd)
	printFlags(out, cmd)
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(out, "\n`%s COMMAND --help` describes a command.\n", cmd.CommandPath())
	}
	return nil
}

func printCommands(out io.Writer, cmd *cobra.Command) {
	last := ""
	for _, c := range cmd.Commands() {
		if c.Hidden {
			continue
		}
		heading := cmp.Or(c.GroupID, "Commands")
		if heading != last {
			fmt.Fprintf(out, "\n%s:\n", heading)
			last = heading
		}
		fmt.Fprintf(out, "  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
	}
}

func printFlags(out io.Writer, cmd *cobra.Command) {
	const general = "Flags"
	var headings []string
	sets := map[string]*pflag.FlagSet{general: newFlagSet()}
	add := func(f *pflag.Flag) {
		heading := general
		if named := f.Annotations[flagHeading]; named != nil {
			heading = named[0]
		}
		if sets[heading] == nil {
			sets[heading] = newFlagSet()
			headings = append(headings, heading)
		}
		sets[heading].AddFlag(asListed(f))
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	for _, heading := range slices.Insert(headings, 0, general) {
		fmt.Fprintf(out, "\n%s:\n%s", heading, sets[heading].FlagUsagesWrapped(helpWidth))
	}
}

// asListed returns a flag as the help lists it. Package pflag would add [=true|false] to each flag
// whose value has the method IsBoolFlag.
func asListed(f *pflag.Flag) *pflag.Flag {
	if f.Value.Type() != "bool" {
		return f
	}
	listed := *f
	listed.Value = struct{ pflag.Value }{f.Value}
	return &listed
}

package manpage

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// listed returns the subcommands that a page describes.
func listed(of *cobra.Command) []*cobra.Command {
	if of.Name() == "completion" { // packages install that
		return nil
	}
	return slices.DeleteFunc(slices.Clone(of.Commands()), func(c *cobra.Command) bool {
		return !c.IsAvailableCommand() || c.Name() == "help"
	})
}

func usage(c *cobra.Command) string { return strings.TrimSuffix(c.UseLine(), " [flags]") }

func description(c *cobra.Command) string { return cmp.Or(c.Long, c.Short+".") }

type flag struct{ names, kind, usage string }

// flagsOf returns the flags that a page describes.
func flagsOf(set *pflag.FlagSet) (list []flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}

		names := "--" + f.Name
		if f.Shorthand != "" {
			names = "-" + f.Shorthand + ", " + names
		}
		kind, usage := pflag.UnquoteUsage(f)
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
			usage += " (default " + f.DefValue + ")"
		}
		list = append(list, flag{names, kind, usage})
	})
	return list
}

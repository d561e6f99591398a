// Package manpage makes the manual page for packages, and docs/reference/COMMANDS.md, from the
// help texts of the commands.
package manpage

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Command returns the hidden command that prints the page. serviceFile is the path of the service's
// settings, and noArgs refuses arguments as the other commands do.
func Command(serviceFile string, noArgs cobra.PositionalArgs) *cobra.Command {
	return &cobra.Command{
		Use: "man", Short: "Print the manual page", Hidden: true, Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			m := manual{cmd.OutOrStdout()}
			root := cmd.Root()
			m.line(`.TH WAKEFS 1 "" "%s"`, roff(root.Version))
			m.line(".SH NAME\nwakefs \\- %s", roff(strings.ToLower(root.Short[:1])+root.Short[1:]))
			m.line(".SH SYNOPSIS\n.B wakefs\n.I command\n[\n.I arguments\n]")
			m.line(".SH DESCRIPTION")
			m.text(root.Long)
			m.flags(root.PersistentFlags())
			m.line(".SH COMMANDS")
			m.commands(root)
			m.line(".SH FILES\n.TP\n.I %s\nsettings of the node that the machine runs as a service\n.TP\n.I /usr/share/doc/wakefs/docs\nthe manual", serviceFile)
			return nil
		},
	}
}

type manual struct{ out io.Writer }

func (m manual) line(format string, args ...any) { fmt.Fprintf(m.out, format+"\n", args...) }

// text prints paragraphs, and keeps the layout of indented ones.
func (m manual) text(s string) {
	for _, part := range strings.Split(strings.Trim(s, "\n"), "\n\n") {
		if strings.HasPrefix(part, "  ") {
			m.line(".PP\n.nf\n%s\n.fi", roff(part))
		} else {
			m.line(".PP\n%s", roff(part))
		}
	}
}

func (m manual) flags(set *pflag.FlagSet) {
	for _, f := range flagsOf(set) {
		m.line(".TP\n.B %s\n%s", strings.TrimSpace(roff(f.names)+" "+roff(f.kind)), roff(f.usage))
	}
}

func (m manual) commands(of *cobra.Command) {
	for _, c := range listed(of) {
		m.line(`.SS "%s"`, roff(usage(c)))
		m.text(description(c))
		m.flags(c.NonInheritedFlags())
		if c.Example != "" {
			m.line(".PP\nExamples:")
			m.text("  " + strings.TrimLeft(c.Example, " "))
		}
		m.commands(c)
	}
}

// roff escapes text for a manual page.
func roff(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, `"`, `\(dq`).Replace(s)
	return strings.ReplaceAll("\n"+s, "\n.", "\n\\&.")[1:]
}

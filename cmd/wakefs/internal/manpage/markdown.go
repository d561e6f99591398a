package manpage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Markdown returns the help texts of all commands as one page of the manual.
func Markdown(root *cobra.Command) string {
	var page markdown
	page.WriteString("# Commands\n\n<!-- Generated from the help texts; see CONTRIBUTING.md. -->\n\n")
	page.WriteString("`wakefs COMMAND --help` and `man wakefs` have the same text. A command with `[--json]` can\n")
	page.WriteString("print JSON. A subcommand's other flags in brackets are described at the command above it.\n\n")
	page.WriteString("| command | |\n|---|---|\n")
	for _, c := range listed(root) {
		fmt.Fprintf(&page, "| [%s](#wakefs-%[1]s) | %s |\n", c.Name(), c.Short)
	}

	page.WriteString("\n")
	page.text(root.Long)
	page.flags(flagsOf(root.PersistentFlags()))
	for _, c := range listed(root) {
		page.command(c, "##", nil)
	}
	return strings.TrimSuffix(page.String(), "\n")
}

type markdown struct{ strings.Builder }

// plainJSON is the flag that most commands have, and that the top of the page describes.
var plainJSON = flag{names: "--json", usage: "print JSON"}

// command prints a command and its subcommands. above are the flags that the command's parent has
// described. Such a flag is only named in the line of usage, and so is plainJSON.
func (m *markdown) command(c *cobra.Command, heading string, above []flag) {
	line := usage(c)
	var own []flag
	for _, f := range flagsOf(c.NonInheritedFlags()) {
		if f == plainJSON || slices.Contains(above, f) {
			line += " [" + strings.TrimSpace(f.names+" "+f.kind) + "]"
		} else {
			own = append(own, f)
		}
	}

	fmt.Fprintf(m, "%s %s\n\n", heading, c.CommandPath())
	if line != c.CommandPath() {
		fmt.Fprintf(m, "    %s\n\n", line)
	}
	m.text(description(c))
	if c.Example != "" {
		m.text(c.Example)
	}
	m.flags(own)

	for _, sub := range listed(c) {
		m.command(sub, "###", own)
	}
}

// text prints paragraphs. One with an indented line keeps its layout.
func (m *markdown) text(s string) {
	for part := range strings.SplitSeq(strings.Trim(s, "\n"), "\n\n") {
		if strings.Contains("\n"+part, "\n  ") {
			fmt.Fprintf(m, "```text\n%s\n```\n\n", part)
		} else {
			fmt.Fprintf(m, "%s\n\n", escape(part))
		}
	}
}

func (m *markdown) flags(list []flag) {
	if len(list) == 0 {
		return
	}

	m.WriteString("| flag | |\n|---|---|\n")
	for _, f := range list {
		row := fmt.Sprintf("`%s`\t%s", strings.TrimSpace(f.names+" "+f.kind), escape(f.usage))
		fmt.Fprintf(m, "| %s |\n", strings.NewReplacer("|", `\|`, "\t", " | ", "\n", " ").Replace(row))
	}
	m.WriteString("\n")
}

// escape keeps Markdown from reading a help text as emphasis or HTML, outside its spans of code.
func escape(s string) string {
	spans := strings.Split(s, "`")
	for i := 0; i < len(spans); i += 2 {
		spans[i] = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`).Replace(spans[i])
	}
	return strings.Join(spans, "`")
}

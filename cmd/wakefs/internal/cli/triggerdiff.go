package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"
	"github.com/aymanbagabas/go-udiff/lcs"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newTriggerDiff() *cobra.Command {
	return &cobra.Command{
		Use: "diff NAME [VERSION]", Short: "Print how the live script differs from the previous version, or a named one",
		Args: args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			live, err := call[admin.FunctionDetail](cmd.Context(), "trigger.show", admin.FunctionRequest{Trigger: a[0]})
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
				return fmt.Errorf("%s has no other version to compare with; see `wakefs trigger history %s`", a[0], a[0])
			}
			other, err := call[admin.FunctionDetail](cmd.Context(), "trigger.show",
				admin.FunctionRequest{Trigger: a[0], Version: version})
			if err != nil {
				return err
			}
			for _, v := range other.Versions {
				if strings.HasPrefix(v.Version, version) {
					version = v.Version
				}
			}
			all := maps.Clone(live.Files)
			maps.Copy(all, other.Files)
			for _, file := range slices.Sorted(maps.Keys(all)) {
				text, err := diffLines(file+"@"+short(version), file+"@"+short(live.Version), other.Files[file],
					live.Files[file])
				if err != nil {
					return err
				}
				fmt.Fprint(cmd.OutOrStdout(), text)
			}
			return nil
		},
	}
}

// diffLines returns a unified diff computed over whole lines. A diff over characters can show a
// line as both removed and added when an insertion starts at the end of the line above.
func diffLines(oldName, newName, old, new string) (string, error) {
	numbers := map[string]rune{}
	number := func(text string) (lines []string, runes []rune) {
		for line := range strings.Lines(text) {
			if _, ok := numbers[line]; !ok {
				numbers[line] = rune(len(numbers))
			}
			lines, runes = append(lines, line), append(runes, numbers[line])
		}
		return lines, runes
	}
	before, a := number(old)
	after, b := number(new)
	length := func(lines []string) (n int) {
		for _, line := range lines {
			n += len(line)
		}
		return n
	}
	var edits []udiff.Edit
	for _, d := range lcs.DiffRunes(a, b) {
		edits = append(edits, udiff.Edit{
			Start: length(before[:d.Start]), End: length(before[:d.End]),
			New: strings.Join(after[d.ReplStart:d.ReplEnd], ""),
		})
	}
	return udiff.ToUnified(oldName, newName, old, edits, udiff.DefaultContextLines)
}

package admin

import (
	"maps"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"
	"github.com/aymanbagabas/go-udiff/lcs"
)

// Diff returns a unified diff between the files of two versions of a function.
func Diff(oldVersion, newVersion string, old, new map[string]string) (string, error) {
	all := map[string]string{}
	maps.Copy(all, old)
	maps.Copy(all, new)
	var b strings.Builder
	for _, file := range slices.Sorted(maps.Keys(all)) {
		text, err := diffLines(file+"@"+oldVersion, file+"@"+newVersion, old[file], new[file])
		if err != nil {
			return "", err
		}
		b.WriteString(text)
	}
	return b.String(), nil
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

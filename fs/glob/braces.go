package glob

import (
	"slices"
	"strings"
)

// maxAlternatives limits brace expansion, because {a,b}{c,d}… grows exponentially. The remaining
// braces are left to doublestar.
const maxAlternatives = 500

// ExpandBraces returns patterns that together match what one with braces does.
func ExpandBraces(pattern string) []string {
	list := []string{pattern}
	for i := 0; i < len(list) && len(list) < maxAlternatives; {
		if next := firstBraces(list[i]); next != nil {
			list = slices.Replace(list, i, i+1, next...)
		} else {
			i++
		}
	}
	return list
}

// firstBraces expands the first pair of braces in p. It returns nil if there are none, or if
// expansion would change the meaning.
func firstBraces(p string) (list []string) {
	var commas []int // positions of the opening brace and its commas
	depth := 0
	for i := 0; i < len(p); i++ {
		switch p[i] {
		case '\\':
			i++
		case '[':
			for i++; i < len(p) && p[i] != ']'; i++ {
				if p[i] == '\\' {
					i++
				}
			}
		case '{':
			depth++
			if depth == 1 {
				commas = append(commas, i)
			}
		case ',':
			if depth == 1 {
				commas = append(commas, i)
			}
		case '}':
			depth--
			if depth > 0 {
				continue
			}
			if depth < 0 {
				return nil
			}
			for k, from := range commas {
				to := i
				if k+1 < len(commas) {
					to = commas[k+1]
				}
				before, one, after := p[:commas[0]], p[from+1:to], p[i+1:]
				if strings.Count(before+one+after, "**") != strings.Count(before, "**")+strings.Count(one,
					"**")+strings.Count(after, "**") {
					return nil // two adjacent stars would form **
				}
				list = append(list, before+one+after)
			}
			return list
		}
	}
	return nil
}

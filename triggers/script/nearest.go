package script

import "strings"

// Nearest returns the known word that an unknown one most likely means: one that starts with it, or
// is within a small edit distance. It returns "" if none is close.
func Nearest(word string, known []string) string {
	word = strings.ToLower(word)
	best, least := "", 1+min(3, (len(word)+2)/3)
	for _, k := range known {
		lower := strings.ToLower(k)
		d := editDistance(word, lower)
		if len(word) >= 3 && strings.HasPrefix(lower, word) {
			d = 1
		}
		if d < least {
			best, least = k, d
		}
	}
	return best
}

// DidYouMean returns a suggestion to append to a message about an unknown word, or "".
func DidYouMean(word string, known []string) string {
	if k := Nearest(word, known); k != "" {
		return " (did you mean " + k + "?)"
	}
	return ""
}

// editDistance returns the number of insertions, deletions, substitutions and adjacent
// transpositions that turn a into b.
func editDistance(a, b string) int {
	var rows [3][]int // the last three rows of the distance matrix
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
	}
	for j := range rows[2] {
		rows[2][j] = j
	}
	for i := range len(a) {
		rows[0], rows[1], rows[2] = rows[1], rows[2], rows[0]
		rows[2][0] = i + 1
		for j := range len(b) {
			other := 1
			if a[i] == b[j] {
				other = 0
			}
			d := min(rows[1][j+1]+1, rows[2][j]+1, rows[1][j]+other)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				d = min(d, rows[0][j-1]+1)
			}
			rows[2][j+1] = d
		}
	}
	return rows[2][len(b)]
}

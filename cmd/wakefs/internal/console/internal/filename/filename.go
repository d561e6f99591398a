// Package filename orders and matches the names of files as people read them.
package filename

import (
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// fold removes the differences of case, and the accents of Latin, Greek and Cyrillic letters. It
// also makes the two forms equal in which systems store an accented letter.
func fold(name string) string {
	name = strings.ToLower(name)
	if utf8.RuneCountInString(name) == len(name) { // ASCII
		return name
	}
	return strings.Map(func(r rune) rune {
		if r >= 0x300 && r <= 0x36f {
			return -1
		}
		return r
	}, norm.NFD.String(name))
}

// Key returns a string by which a name sorts without regard to case and accents, and with numbers
// by their value: "img2" before "IMG10".
func Key(name string) string {
	var key strings.Builder
	key.Grow(len(name) + 4)
	for rest := fold(name); rest != ""; {
		digits := 0
		for digits < len(rest) && rest[digits] >= '0' && rest[digits] <= '9' {
			digits++
		}
		if digits == 0 {
			key.WriteByte(rest[0])
			rest = rest[1:]
			continue
		}
		number := strings.TrimLeft(rest[:digits], "0")
		key.Write([]byte{'0', byte(len(number))}) // a name has at most 255 bytes
		key.WriteString(number)
		rest = rest[digits:]
	}
	return key.String()
}

// Matcher returns a function that reports whether a name has all words of a query, without regard
// to case and accents. A word with a * must match the whole name, with any text for each *.
func Matcher(query string) func(name string) bool {
	var words [][]string
	for word := range strings.FieldsSeq(fold(query)) {
		if !strings.Contains(word, "*") {
			word = "*" + word + "*"
		}
		words = append(words, strings.Split(word, "*"))
	}
	return func(name string) bool {
		name = fold(name)
		for _, pieces := range words {
			if !hasPieces(name, pieces) {
				return false
			}
		}
		return true
	}
}

// hasPieces reports whether a name begins with the first piece, has the others in their order, and
// ends with the last.
func hasPieces(name string, pieces []string) bool {
	last := len(pieces) - 1
	rest, ok := strings.CutPrefix(name, pieces[0])
	for i := 1; i < last && ok; i++ {
		_, rest, ok = strings.Cut(rest, pieces[i])
	}
	return ok && strings.HasSuffix(rest, pieces[last])
}

package egress

import (
	"slices"
	"strings"
)

// A Redactor holds the values to redact, longest first.
type Redactor []string

// redactor returns a Redactor for every value of the named secrets that a function has read.
func (s *Secrets) redactor(names []string) Redactor {
	if s == nil || len(names) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var v Redactor
	for _, name := range names {
		for _, value := range s.revealed[name] {
			v = append(v, value)
			for line := range strings.FieldsFuncSeq(value, func(c rune) bool { return c == '\n' || c == '\r' }) {
				line = strings.TrimSpace(line)
				if len(line) >= minSecret && line != value {
					v = append(v, line)
				}
			}
		}
	}
	slices.SortFunc(v, func(a, b string) int { return len(b) - len(a) }) // one may contain another
	return v
}

// cuts are the markers of truncated text. The cut may fall within a value.
var cuts = []string{"\n… (output truncated)\n", " … (cut)"}

// Redact replaces the values in text with ***.
func (v Redactor) Redact(text string) string {
	for _, value := range v {
		text = strings.ReplaceAll(text, value, "***")
	}
	for _, cut := range cuts {
		if head, ok := strings.CutSuffix(text, cut); ok && len(v) > 0 {
			text = v.redactSuffix(head) + cut
		}
	}
	return text
}

// redactSuffix redacts a prefix of a value at the end of text.
func (v Redactor) redactSuffix(text string) string {
	text = strings.TrimRight(text, "\uFFFD")
	most := 0
	for _, value := range v {
		for n := min(len(value)-1, len(text)); n > most; n-- {
			if strings.HasSuffix(text, value[:n]) {
				most = n
			}
		}
	}
	if most == 0 {
		return text
	}
	return text[:len(text)-most] + "***"
}

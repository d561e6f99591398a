package egress

import (
	"slices"
	"strings"
)

// A veil is the values that are to be hidden, longest first.
type Redactor []string

// veil returns what hides the values that functions with these secrets have been told.
func (s *Secrets) redactor(names []string) Redactor {
	if s == nil || len(names) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var v Redactor
	for _, name := range names {
		for _, value := range s.told[name] {
			v = append(v, value)
			for line := range strings.SplitSeq(value, "\n") {
				if line = strings.TrimSpace(line); len(line) >= minSecret && line != value {
					v = append(v, line)
				}
			}
		}
	}
	slices.SortFunc(v, func(a, b string) int { return len(b) - len(a) }) // one may be part of another
	return v
}

// cuts are what stands where a text was cut, within a value perhaps.
var cuts = []string{"\n… (output truncated)\n", " … (cut)"}

// hide replaces the values in a text by ***.
func (v Redactor) Redact(text string) string {
	for _, value := range v {
		text = strings.ReplaceAll(text, value, "***")
	}
	for _, cut := range cuts {
		if head, ok := strings.CutSuffix(text, cut); ok && len(v) > 0 {
			text = v.hideEnd(head) + cut
		}
	}
	return text
}

// hideEnd replaces the beginning of a value at the end of a text.
func (v Redactor) hideEnd(text string) string {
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

// Package listing cuts Go source and diffs into the lines and spans that a page shows in color.
package listing

import (
	"go/scanner"
	"go/token"
	"strings"
)

// A Span is a piece of a line. Class names its style, and is empty for plain text.
type Span struct{ Class, Text string }

// A Line has no line end.
type Line []Span

// Go returns the lines of Go source, which need not be valid.
func Go(src string) []Line {
	src = strings.ReplaceAll(src, "\r", "") // the scanner drops them from literals
	lines, done := []Line{nil}, 0
	add := func(class string, to int) {
		for i, text := range strings.Split(src[done:to], "\n") {
			if i > 0 {
				lines = append(lines, nil)
			}
			if last := &lines[len(lines)-1]; text != "" {
				*last = append(*last, Span{class, text})
			}
		}
		done = to
	}
	file := token.NewFileSet().AddFile("", -1, len(src))
	var s scanner.Scanner
	s.Init(file, []byte(src), nil, scanner.ScanComments)
	for pos, tok, lit := s.Scan(); tok != token.EOF; pos, tok, lit = s.Scan() {
		if at, class := file.Offset(pos), classOf(tok, lit); class != "" && at >= done {
			add("", at)
			add(class, min(at+len(lit), len(src)))
		}
	}
	add("", len(src))
	if lines[len(lines)-1] == nil {
		return lines[:len(lines)-1]
	}
	return lines
}

func classOf(tok token.Token, lit string) string {
	switch {
	case tok == token.COMMENT && strings.HasPrefix(lit, "//wake:"):
		return "directive"
	case tok == token.COMMENT:
		return "comment"
	case tok == token.STRING, tok == token.CHAR:
		return "string"
	case tok.IsKeyword():
		return "keyword"
	}
	return ""
}

// Diff returns the lines of a unified diff, each as one span.
func Diff(text string) (lines []Span) {
	classes := map[byte]string{'+': "added", '-': "removed", '@': "comment"}
	for line := range strings.Lines(text) {
		class := classes[line[0]]
		if strings.HasPrefix(line, "+++ ") || strings.HasPrefix(line, "--- ") {
			class = "comment"
		}
		lines = append(lines, Span{class, strings.TrimSuffix(line, "\n")})
	}
	return lines
}

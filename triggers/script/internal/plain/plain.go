// Package plain has the helpers of the plain loops that replace iterators; see iterators.go in
// package script. This file is compiled with each script that needs a helper.
package plain

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Backward returns s and its last index.
func Backward[S ~[]E, E any](s S) (S, int) { return s, len(s) - 1 }

// Chunk returns its arguments, and panics if slices.Chunk does.
func Chunk[S ~[]E, E any](s S, n int) (S, int) {
	if n < 1 {
		_ = slices.Chunk(s, n)
	}
	return s, n
}

// The other functions stand for the iterators of package strings. Each returns the first pieces of
// a text, the rest of that text, its separator, and the index 0. The rest is empty after the last
// piece. A loop thus needs little memory, and costs little if it ends early.

// A batch has about this size.
const (
	batchBytes  = 8 << 10
	batchPieces = 512
)

// SplitSeq stands for strings.SplitSeq.
func SplitSeq(s, sep string) ([]string, string, string, int) {
	if len(s) <= batchBytes {
		return strings.Split(s, sep), "", sep, 0
	}
	return firstPieces(s, sep, strings.SplitN)
}

// SplitAfterSeq stands for strings.SplitAfterSeq.
func SplitAfterSeq(s, sep string) ([]string, string, string, int) {
	if len(s) <= batchBytes {
		return strings.SplitAfter(s, sep), "", sep, 0
	}
	return firstPieces(s, sep, strings.SplitAfterN)
}

func firstPieces(s, sep string, split func(s, sep string, n int) []string) ([]string, string, string, int) {
	if sep == "" { // split would count the characters of the whole text
		end := batchBytes
		for end < len(s) && !utf8.RuneStart(s[end]) {
			end++
		}
		return split(s[:end], sep, -1), s[end:], sep, 0
	}

	batch := split(s, sep, batchPieces+1)
	if len(batch) <= batchPieces || batch[batchPieces] == "" {
		return batch, "", sep, 0
	}
	return batch[:batchPieces], batch[batchPieces], sep, 0
}

// Lines stands for strings.Lines.
func Lines(s, _ string) ([]string, string, string, int) {
	batch, rest, _, _ := SplitAfterSeq(s, "\n")
	if last := len(batch) - 1; batch[last] == "" {
		batch = batch[:last]
	}
	return batch, rest, "", 0
}

// FieldsSeq stands for strings.FieldsSeq.
func FieldsSeq(s, _ string) ([]string, string, string, int) {
	end := len(s)
	if end > batchBytes {
		if space := strings.IndexFunc(s[batchBytes:], unicode.IsSpace); space >= 0 {
			end = batchBytes + space
		}
	}
	return strings.Fields(s[:end]), s[end:], "", 0
}

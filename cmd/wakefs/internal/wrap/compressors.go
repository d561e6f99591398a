package wrap

import (
	"regexp"
	"slices"
	"strings"
)

// tar starts another program for each compression, which it chooses by an option or by an ending.

var (
	// tarLine captures the arguments of tar.
	tarLine = regexp.MustCompile(`(?m)(?:^|[^\w.-])tar[ \t]+([^;|&\n]*)`)
	// ownCompressor captures the value of the option that names the program.
	ownCompressor = regexp.MustCompile(`(?:^|\s)(?:-[A-Za-z]*I\s*|--use-compress-program[= ])["']?([\w/][\w./+-]*)`)
)

var compressors = []struct{ program, letter, endings string }{
	{"xz", "J", ".xz .txz .lzma"},
	{"bzip2", "j", ".bz2 .tbz .tbz2"},
	{"zstd", "", ".zst .tzst"},
	{"lzip", "", ".lz"},
	{"lzop", "", ".lzo"},
}

// compressorsOf returns the programs that tar starts in some lines of a shell.
func compressorsOf(text string) (programs []string) {
	for _, line := range captured(tarLine, text) {
		programs = append(programs, captured(ownCompressor, line)...)

		for i, word := range strings.Fields(line) {
			word = strings.TrimRight(word, `"')`)
			isLetters := is(`-[A-Za-z]+`, word) || (i == 0 && is(`[A-Za-z]+`, word))
			hasEnding := func(ending string) bool { return strings.HasSuffix(word, ending) }

			for _, c := range compressors {
				isOption := word == "--"+c.program || (isLetters && strings.ContainsAny(word, c.letter))
				if isOption || slices.ContainsFunc(strings.Fields(c.endings), hasEnding) {
					addOnce(&programs, c.program)
				}
			}
		}
	}
	return programs
}

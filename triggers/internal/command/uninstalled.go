package command

import (
	"bytes"
	"regexp"
	"slices"
)

// No text shows all the programs that a command line starts, such as those of a Makefile. A shell
// says so if one is missing, and goes on. Libraries that merely probe for a program say nothing.
// So a command line fails if it complains of a program that its terminal had, and this node lacks.
// It also fails if the dynamic linker complains, since that program has not begun to run.

var (
	// notStarted captures the program in the complaints of shells, of tar, and of xargs and its like.
	notStarted = regexp.MustCompile(`: ([\w.+-]+): (?:command not found|not found|Cannot exec)|` +
		`\b(?:xargs|env|find|timeout|nice|nohup|stdbuf): (?:failed to run command )?['‘]?([\w.+-]+)['’]?: No such file`)
	// notLinked matches the linker's complaints of a library, a version of one, or a symbol.
	notLinked = regexp.MustCompile(`[^\s:]+: (?:error while loading shared libraries|symbol lookup error): [^\s:]+:|` +
		`[^\s:]+: [^\s:]+: version \S+ not found \(required by`)
	// complaintHints spare nearly all output those patterns.
	complaintHints = [][]byte{
		[]byte("not found"), []byte("Cannot exec"), []byte("No such file"), []byte("shared libraries"), []byte("symbol lookup"),
	}
)

// maxComplaint is how many bytes of a line are kept for the next piece of output.
const maxComplaint = 200

// complaints finds the first such program in a command line's diagnostics.
type complaints struct {
	tail []byte
	err  error
}

func (c *complaints) scan(t *typed, output []byte) {
	if t == nil || c.err != nil {
		return
	}

	text := slices.Concat(c.tail, output)
	c.tail = text[max(bytes.LastIndexByte(text, '\n')+1, len(text)-maxComplaint):]
	if !slices.ContainsFunc(complaintHints, func(hint []byte) bool { return bytes.Contains(text, hint) }) {
		return
	}

	if complaint := notLinked.Find(text); complaint != nil {
		c.err = errUnlinked(complaint)
		return
	}
	for _, match := range notStarted.FindAllSubmatch(text, -1) {
		if name := string(match[1]) + string(match[2]); t.HasProgram(name) && search(name) == "" {
			c.err = errUninstalled(name)
			return
		}
	}
}

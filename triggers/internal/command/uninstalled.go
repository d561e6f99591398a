package command

import (
	"bytes"
	"regexp"
	"slices"
)

// No text shows all the programs that a command line starts, such as those of a Makefile. A shell
// says so if one is missing, and goes on. Libraries that merely probe for a program say nothing.
// So a command line fails if it complains of a program that its terminal had, and this node lacks.

var (
	// notStarted captures the program in the complaints of shells, of tar, and of xargs and its like.
	notStarted = regexp.MustCompile(`: ([\w.+-]+): (?:command not found|not found|Cannot exec)|` +
		`\b(?:xargs|env|find|timeout|nice|nohup|stdbuf): (?:failed to run command )?['‘]?([\w.+-]+)['’]?: No such file`)
	// complaintHints spare nearly all output that pattern.
	complaintHints = [][]byte{[]byte("not found"), []byte("Cannot exec"), []byte("No such file")}
)

// maxComplaint is how many bytes of a line are kept for the next piece of output.
const maxComplaint = 200

// complaints finds the first such program in a command line's diagnostics.
type complaints struct {
	tail    []byte
	program string
}

func (c *complaints) scan(t *typed, output []byte) {
	if t == nil || t.Programs == "" || c.program != "" {
		return
	}

	text := slices.Concat(c.tail, output)
	c.tail = text[max(bytes.LastIndexByte(text, '\n')+1, len(text)-maxComplaint):]
	if !slices.ContainsFunc(complaintHints, func(hint []byte) bool { return bytes.Contains(text, hint) }) {
		return
	}

	for _, match := range notStarted.FindAllSubmatch(text, -1) {
		if name := string(match[1]) + string(match[2]); t.HasProgram(name) && search(name) == "" {
			c.program = name
			return
		}
	}
}

package command

import (
	"bytes"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// No text shows all the programs that a command line starts, and a shell goes on without a missing
// one. So a program that the terminal had and this node lacks is a stub, in the directory that gets
// the failed lookups. A probe finds it as in the terminal, and starting it fails the call.

// findUninstalled returns the stub for a name in sandboxinit.MissingDir, or nil.
func (v *view) findUninstalled(dir *node, name string) *node {
	if v.typed == nil || !v.typed.HasProgram(name) || v.typed.hasProgram(name) {
		return nil
	}

	n := v.addLink(dir, name, "")
	n.attr.Mode, n.attr.Nlink, n.isStub = 0o755, 1, true
	return n
}

// isInPath reports whether a sandbox with some variables finds a program by its name.
func (p *Policy) isInPath(name string, env []string) bool {
	var dirs []string
	for _, variable := range env {
		if list, ok := strings.CutPrefix(variable, "PATH="); ok {
			dirs = filepath.SplitList(list)
		}
	}

	return search(name) != "" || slices.ContainsFunc(dirs, func(dir string) bool {
		file := filepath.Join(dir, name)
		if !p.shows(file) {
			return false
		}
		isThere, err := lookAt(file, func() (bool, error) { return executable(file), nil })
		return isThere || err != nil
	})
}

// A command line also fails if the dynamic linker complains, since that program has not begun to
// run. The linker does so before any language is chosen.

var (
	// notLinked matches the linker's complaints of a library, a version of one, or a symbol.
	notLinked = regexp.MustCompile(`[^\s:]+: (?:error while loading shared libraries|symbol lookup error): [^\s:]+:|` +
		`[^\s:]+: [^\s:]+: version \S+ not found \(required by`)
	// complaintHints spare nearly all output that pattern.
	complaintHints = [][]byte{[]byte("not found"), []byte("shared libraries"), []byte("symbol lookup")}
)

// maxComplaint is how many bytes of a line are kept for the next piece of output.
const maxComplaint = 200

// complaints finds the first such program in a command line's diagnostics.
type complaints struct {
	tail []byte
	err  error
}

func (c *complaints) scan(t *typed, output []byte) {
	if t == nil || t.inImage || c.err != nil {
		return
	}

	text := slices.Concat(c.tail, output)
	c.tail = text[max(bytes.LastIndexByte(text, '\n')+1, len(text)-maxComplaint):]
	if !slices.ContainsFunc(complaintHints, func(hint []byte) bool { return bytes.Contains(text, hint) }) {
		return
	}

	if complaint := notLinked.Find(text); complaint != nil {
		c.err = errUnlinked(complaint)
	}
}

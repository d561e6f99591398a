package wrap

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// byExtension has the interpreters of scripts without a "#!" line.
var byExtension = map[string]string{
	".py": "python3", ".sh": "bash", ".bash": "bash", ".pl": "perl", ".rb": "ruby", ".js": "node", ".mjs": "node",
	".cjs": "node", ".php": "php", ".r": "Rscript", ".lua": "lua", ".tcl": "tclsh",
}

// interpreterOf finds the interpreter and its flags by the script's first line.
func interpreterOf(name, text string) ([]string, error) {
	first, _, _ := strings.Cut(text, "\n")
	line, hasLine := strings.CutPrefix(first, "#!")
	words := strings.Fields(line)
	if !hasLine || len(words) == 0 {
		words = []string{byExtension[strings.ToLower(path.Ext(name))]}
	}
	if path.Base(words[0]) == "env" && len(words) > 1 {
		words = words[1:]
		if words[0] == "-S" && len(words) > 1 {
			words = words[1:]
		}
	}

	if script.CheckProgramName(path.Base(words[0])) != nil {
		return nil, fmt.Errorf("cannot tell what runs %s; give it a first line such as #!/usr/bin/env python3", name)
	}
	return words, nil
}

// comments has the patterns of comments, by a script's interpreter.
var comments = map[string]string{
	"node": `//.*|/\*(?s:.*?)\*/`,
	"php":  `(?://|#).*|/\*(?s:.*?)\*/`,
	"lua":  `--\[\[(?s:.*?)\]\]|--.*`,
	"perl": `(?:^|\s)#.*|^=\w(?s:.*?)(?:^=cut|\z)|^__END__(?s:.*)`,
	"ruby": `(?:^|\s)#(?:[^{\n].*)?$|^=begin(?s:.*?)^=end`,
	// A string at the beginning of a file or block only documents it.
	"python": `(?:\A(?:#.*|\s)*|:\s*\n\s*)r?(?:"""(?s:.*?)"""|\x27{3}(?s:.*?)\x27{3})|#.*`,
}

// withoutComments returns the text of a script. That of a shell script stays, for its parser.
func withoutComments(name, text string) string {
	if isShell(name, text) {
		return text
	}

	pattern := `(?:^|\s)#.*`
	if words, err := interpreterOf(name, text); err == nil {
		pattern = cmp.Or(comments[strings.TrimRight(path.Base(words[0]), "js0123456789.")], pattern)
	}
	return regexp.MustCompile(`(?m)`+pattern+`|(?P<kept>`+anyString+`)`).ReplaceAllString(text, "$kept")
}

// isCode reports whether a file is a script, by its name or its first line.
func isCode(name, text string) bool {
	return strings.HasPrefix(text, "#!") || byExtension[strings.ToLower(path.Ext(name))] != ""
}

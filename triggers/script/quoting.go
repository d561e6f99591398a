package script

import (
	"go/token"
	"path"
	"slices"
	"strings"
)

// This file has the syntax for paths with spaces. Release 0.5.0 has none, so quotes and backslashes
// count only where it would have refused the script: a quote must begin its word, and a backslash
// does not join a path to the next.

// takesPaths lists the directives whose words may be quoted.
var takesPaths = []string{"on", "needs", "allow", "files", "image", "publish", "overwrite"}

func isBlank(c byte) bool { return c == ' ' || c == '\t' }

// pathWords is like words, but keeps the spaces that are within quotes or follow a backslash. All
// other signs keep their meaning in a glob. ok is false if the last word lacks its closing quote.
func pathWords(pos token.Pos, text string) (all []word, ok bool) {
	for i := 0; i < len(text); {
		if isBlank(text[i]) {
			i++
			continue
		}

		unquoted, n, closed := cutPathWord(text[i:])
		all = append(all, word{unquoted, pos + token.Pos(i)})
		if !closed {
			return all, false
		}
		i += n
	}
	return all, true
}

// cutPathWord returns the word with which text begins, and its length in text.
func cutPathWord(text string) (unquoted string, n int, closed bool) {
	var out []byte
	if text[0] == '!' {
		out = append(out, '!')
		n++
	}
	var quote byte // 0 outside of quotes
	if n < len(text) && (text[n] == '"' || text[n] == '\'') {
		quote = text[n]
		n++
	}

	for ; n < len(text) && (quote != 0 || !isBlank(text[n])); n++ {
		c, rest := text[n], text[n+1:]
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case c != '\\' || rest == "":
			out = append(out, c)
		case quote == 0 && isBlank(rest[0]) && strings.HasPrefix(strings.TrimLeft(rest, " \t"), "/"):
			out = append(out, c)
		case isBlank(rest[0]), quote != 0 && rest[0] == quote:
			out = append(out, rest[0])
			n++
		default:
			out = append(out, c, rest[0])
			n++
		}
	}
	return string(out), n, quote == 0
}

// QuotePath returns a path or glob as a word of a directive: in quotes, if it has a space.
func QuotePath(p string) string {
	if !strings.ContainsAny(p, " \t") {
		return p
	}
	return `"` + quoteEscaper.Replace(p) + `"`
}

// quoteEscaper escapes the quotes that a glob has not escaped itself.
var quoteEscaper = strings.NewReplacer(`\\`, `\\`, `\"`, `\"`, `"`, `\"`)

// SplitRule returns the events and the globs of a rule's text, without quotes.
func SplitRule(text string) (all []string) {
	parts, _ := pathWords(token.NoPos, text) // an open quote extends to the end
	for _, p := range parts {
		all = append(all, p.text)
	}
	return all
}

// GlobsText returns the globs and exclusions of a rule as its directive has them.
func GlobsText(globs, exclusions []string) string {
	var all []string
	for _, glob := range globs {
		all = append(all, QuotePath(glob))
	}
	for _, glob := range exclusions {
		all = append(all, "!"+QuotePath(ExclusionText(glob)))
	}
	return strings.Join(all, " ")
}

// adviseQuotes looks for a path that its spaces have split, among the arguments of a directive that
// has errors. If there is one, the quoted form replaces the errors from number first on, which
// would suggest other paths.
func (d *directives) adviseQuotes(verb string, args []word, first int) {
	if !slices.Contains([]string{"files", "publish", "overwrite"}, verb) && len(args) > 0 {
		if verb == "allow" && !slices.Contains([]string{"read", "write", "run"}, args[0].text) {
			return
		}
		args = args[1:]
	}

	for i := range args {
		whole := d.splitPath(verb, args[i:])
		if whole == "" {
			continue
		}
		p, excluded := strings.CutPrefix(whole, "!")
		quoted := QuotePath(strings.ReplaceAll(p, `"`, ""))
		if excluded {
			quoted = "!" + quoted
		}

		d.errs = d.errs[:first]
		if verb == "files" {
			d.errorf(args[i].pos, "a space ends a glob; if it is part of the name, write %s", quoted)
		} else {
			d.errorf(args[i+1].pos, "%q does not start with /, the root of the file system; "+
				"if the space before it is part of a name, write %s", args[i+1].text, quoted)
		}
		return
	}
}

// maxPieces limits the words that splitPath joins.
const maxPieces = 16

// splitPath returns the path that the first few words would be if their spaces were quoted, or "".
func (d *directives) splitPath(verb string, args []word) string {
	args = args[:min(len(args), maxPieces)]
	whole := args[0].text
	if verb == "files" {
		for _, a := range args[1:] {
			whole += " " + a.text
			if slices.ContainsFunc(d.names, func(name string) bool { return Declares([]string{whole}, name) }) {
				return whole
			}
		}
		return ""
	}

	beginsPath := func(text string) bool {
		return strings.HasPrefix(text, "/") || strings.HasPrefix(text, "!") || strings.HasPrefix(text, "${")
	}
	// After /in/*.pdf, a word such as *.jpg is meant as another glob.
	if !beginsPath(whole) || whole == "!"+wordTemporary || strings.Contains(path.Base(whole), "*") {
		return ""
	}
	for _, a := range args[1:] {
		if beginsPath(a.text) || a.text == wordTemporary {
			break
		}
		whole += " " + a.text
	}
	if whole == args[0].text {
		return ""
	}
	return whole
}

package script

import (
	"fmt"
	"go/token"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs/bytesize"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Parse reads the directives of a script, given its files by name. It returns Errors if the source
// is not valid Go, or if a directive is unknown, is malformed or contradicts another. It does not
// check types; see Compile.
func Parse(name string, files map[string]string) (*Spec, error) {
	s, err := parseFiles(token.NewFileSet(), name, files)
	if err != nil {
		return nil, err
	}
	spec := s.parseDirectives()
	return spec, s.err()
}

const prefix = "//wake:"

// directives parses a script's directives into a Spec.
type directives struct {
	*source
	spec *Spec
	seen map[string]token.Pos // positions of the settings that may appear only once
	// rules has the position of each of spec.Rules.
	rules []token.Pos
}

func (s *source) parseDirectives() *Spec {
	d := &directives{source: s, seen: map[string]token.Pos{}, spec: &Spec{
		Name: s.name, Version: s.version(), Module: ParseModule(s.text[ModuleFile]), Budget: DefaultBudget(),
		Concurrency: DefaultConcurrency, Attempts: DefaultAttempts, Order: Orders[0],
	}}
	s.configure()
	if len(s.errs) > 0 { // the directives would lack values
		return d.spec
	}
	d.spec.Params = s.exportParams()
	d.spec.FromCommand = isFromCommand(s.text[s.name+".go"])
	for _, f := range s.files {
		for _, group := range f.Comments {
			for _, c := range group.List {
				if strings.HasPrefix(c.Text, prefix) {
					if main := s.name + ".go"; len(s.files) > 1 && s.fset.File(c.Pos()).Name() != main {
						d.errorf(c.Pos(), "directives must be in %s", main)
						continue
					}
					d.directive(c.Pos(), strings.TrimRight(c.Text, " \t\r"))
				} else if t := strings.TrimLeft(c.Text, "/ \t"); strings.HasPrefix(t, "wake:") &&
					strings.HasPrefix(c.Text, "//") {
					d.errorf(c.Pos(), "a directive must start with %q, without a space", prefix)
				}
			}
		}
	}
	d.budgetForPrograms()
	setsAttempts := d.seen["attempts"].IsValid() || d.seen["retry"].IsValid()
	usesNetwork := len(d.spec.HTTP)+len(d.spec.TCP) > 0
	d.spec.WaitsForServers = !setsAttempts && usesNetwork
	d.spec.Scales = !d.seen["concurrency"].IsValid() && !usesNetwork
	if len(s.errs) == 0 {
		d.contradictions()
		d.checkIgnoreHandled()
		d.requirePrograms()
		d.checkImage()
		d.confineRules()
	}
	return d.spec
}

// word is a whitespace-separated part of a directive.
type word struct {
	text string
	pos  token.Pos
}

func words(pos token.Pos, text string) []word {
	var all []word
	for i := 0; i < len(text); {
		if text[i] == ' ' || text[i] == '\t' {
			i++
			continue
		}
		end := i
		for end < len(text) && text[end] != ' ' && text[end] != '\t' {
			end++
		}
		all = append(all, word{text[i:end], pos + token.Pos(i)})
		i = end
	}
	return all
}

func (d *directives) directive(pos token.Pos, text string) {
	parts := words(pos, text)
	verb := strings.TrimPrefix(parts[0].text, prefix)
	if !slices.Contains(takesPaths, verb) {
		d.apply(pos, verb, parts[1:], text)
		return
	}

	parts, closed := pathWords(pos, text)
	if !closed {
		d.errorf(parts[len(parts)-1].pos, "the closing quote is missing")
		return
	}
	before := len(d.errs)
	d.apply(pos, verb, parts[1:], text)
	if len(d.errs) > before && verb != "needs" {
		d.adviseQuotes(verb, parts[1:], before)
	}
}

// apply parses the arguments of a directive, whose whole line is text.
func (d *directives) apply(pos token.Pos, verb string, args []word, text string) {
	if verb != "files" && verb != "every" {
		before, given := len(d.errs), len(args)
		args = d.expandAll(verb, args)
		// Optional parameters that are empty grant nothing.
		takesNames := slices.Contains([]string{"secret", "needs", "publish", "overwrite"}, verb)
		unused := len(args) < given && (takesNames && len(args) == 0 || verb == "allow" && len(args) == 1)
		confines := unused && verb == "allow" && (args[0].text == "read" || args[0].text == "write")
		if len(d.errs) > before || unused && !confines {
			return
		}
	}
	switch verb {
	case "param":
		if !slices.ContainsFunc(d.params, func(p *param) bool { return p.directive == pos }) {
			d.errorf(pos, "%s must stand once in the comment directly above a package variable", paramDirective)
		}
	case "files":
		d.ownFiles(pos, args)
	case "ignore":
		d.ignore(pos, args)
	case "on":
		d.on(pos, args)
	case "needs":
		d.needs(pos, args)
	case "append":
		d.appends(pos, args)
	case "publish":
		d.resultPaths(pos, verb, text, args, &d.spec.Publish)
	case "overwrite":
		d.resultPaths(pos, verb, text, args, &d.spec.Overwrite)
	case "budget":
		d.budget(pos, args)
	case "concurrency":
		d.number(pos, verb, args, &d.spec.Concurrency, 10_000)
	case "attempts", "retry": // retry is the old name
		d.number(pos, verb, args, &d.spec.Attempts, 100)
	case "settle":
		d.settle(pos, args)
	case "every":
		d.every(pos, args, text)
	case "batch":
		d.batch(pos, args)
	case "idle":
		if len(args) > 0 {
			d.errorf(args[0].pos, "usage: //wake:idle")
		} else if d.once(pos, verb) {
			d.spec.Idle = true
		}
	case "failures":
		if len(args) > 0 {
			d.errorf(args[0].pos, "usage: //wake:failures")
		} else if d.once(pos, verb) {
			d.spec.Failures = true
		}
	case "compiled":
		d.compiled(pos, args)
	case "image":
		d.image(pos, args)
	case "history":
		if len(args) != 1 || args[0].text != "off" {
			d.errorf(pos, "usage: //wake:history off")
		} else if d.once(pos, verb) {
			d.spec.NoHistory = true
		}
	case "allow":
		d.allow(pos, args)
	case "secret":
		d.secret(pos, args)
	case "limit":
		d.limit(pos, args)
	case "order":
		d.order(pos, args)
	default:
		d.errorf(pos, "unknown directive %s%s%s; valid directives are %s",
			prefix, verb, DidYouMean(verb, strings.Fields(strings.ReplaceAll(directiveNames, ",", ""))), directiveNames)
	}
}

const directiveNames = "on, every, needs, budget, concurrency, attempts, settle, batch, order, limit, allow, secret, " +
	"param, files, append, publish, overwrite, ignore, history, failures, compiled, image and idle"

// once reports an error, and returns false, if the setting has appeared before.
func (d *directives) once(pos token.Pos, what string) bool {
	if at, ok := d.seen[what]; ok {
		d.errorf(pos, "%s was already given at %s", what, d.fset.Position(at))
		return false
	}
	d.seen[what] = pos
	return true
}

func (d *directives) on(pos token.Pos, args []word) {
	if len(args) < 2 {
		d.errorf(pos, "usage: //wake:on EVENT[,EVENT…] GLOB… [!GLOB…] [!temporary]")
		return
	}
	d.addRule(pos, d.events(args[0]), args[1:])
}

// addRule completes a rule with its globs.
func (d *directives) addRule(pos token.Pos, rule Rule, globs []word) {
	for _, a := range globs {
		glob, exclude := strings.CutPrefix(a.text, "!")
		switch {
		case exclude && glob == wordTemporary:
			rule.Exclude = append(rule.Exclude, Temporary)
		case glob == wordTemporary:
			d.errorf(a.pos, "glob %q does not start with /; to exclude temporary files, write !%[1]s", glob)
		case !strings.HasPrefix(glob, "/"):
			d.errorf(a.pos, "glob %q does not start with /, the root of the file system; did you mean %q?",
				glob, path.Join("/", glob))
		case path.Clean(glob)+"/" == glob && rule.Ready && !rule.IsPass() && !exclude:
			d.folderGlob(&rule, a)
		case path.Clean(glob)+"/" == glob:
			d.errorf(a.pos, "no path can match %q; did you mean %q, for everything in that folder?", glob, glob+"**")
		case path.Clean(glob) != glob && !strings.ContainsAny(glob, `{\`):
			d.errorf(a.pos, "no path can match %q; did you mean %q?", glob, path.Clean(glob))
		case !doublestar.ValidatePattern(glob):
			d.errorf(a.pos, "malformed glob %q", glob)
		case exclude:
			rule.Exclude = append(rule.Exclude, glob)
		case !d.stored && separateGlobs(glob) != glob:
			d.errorf(a.pos, "%q is a single glob; separate globs with spaces, as in %s "+
				"(or write \\, if the comma is part of a name)", glob, separateGlobs(glob))
		case !d.stored && strings.HasPrefix(glob, scriptDir+"/") && !slices.Contains(rule.Events, wake.Rename):
			// a rename out of scriptDir does match
			d.errorf(a.pos, "glob %q matches nothing: changes in %s never wake a function", glob, scriptDir)
		default:
			rule.Globs = append(rule.Globs, glob)
		}
	}
	if len(rule.Globs) == 0 && len(d.errs) == 0 {
		d.errorf(pos, "the rule has only exclusions; add a glob to match, such as /**")
	}
	for _, glob := range rule.Globs {
		if slices.Contains(rule.Exclude, glob) {
			d.errorf(pos, "%q is both included and excluded", glob)
		}
	}
	if rule.Ready && !slices.Contains(rule.Exclude, Temporary) {
		rule.Exclude = append(rule.Exclude, Temporary)
	}
	d.spec.Rules = append(d.spec.Rules, rule)
	d.rules = append(d.rules, pos)
}

// events parses the list of events with which a rule begins.
func (d *directives) events(list word) (rule Rule) {
	names := strings.Split(list.text, ",")
	for i, name := range names {
		typ := wake.EventType(name)
		switch {
		case slices.Contains(names[:i], name):
			d.errorf(list.pos, "event %q is listed twice", name)
		case name == Folder:
			rule.Folder = true
		case name == Ready && slices.Contains(names, string(wake.Arrive)):
			d.errorf(list.pos, "list either ready, for whole files only, or arrive, for every file")
		case name == Ready:
			rule.Ready = true
			rule.Folder = true
			rule.Events = append(rule.Events, wake.Arrive)
		case typ == wake.Every:
			d.errorf(list.pos, "schedules need their own directive, such as //wake:every \"0 * * * *\"")
		case !slices.Contains(wake.EventTypes(), typ):
			d.errorf(list.pos,
				"unknown event %q; valid events are ready, arrive, create, close, rename, remove, attrib and folder", name)
		default:
			rule.Events = append(rule.Events, typ)
		}
	}

	if rule.Folder && !slices.Contains(rule.Events, wake.Arrive) && !slices.Contains(rule.Events, wake.Rename) {
		d.errorf(list.pos, "folder extends arrive and rename to the files in a moved folder; "+
			"list one of these events with it")
	}
	return rule
}

// scriptDir is the directory of scripts. Package fs has the same constant.
const scriptDir = "/triggers"

// separateGlobs replaces commas with spaces where the author probably meant several globs: outside
// braces, and before a slash or at the end.
func separateGlobs(glob string) string {
	var out strings.Builder
	depth := 0
	for i := 0; i < len(glob); i++ {
		switch c := glob[i]; {
		case c == '\\' && i+1 < len(glob):
			out.WriteByte(c)
			i++
		case c == '{':
			depth++
		case c == '}':
			depth--
		case c == ',' && depth == 0 && (i+1 == len(glob) || glob[i+1] == '/'):
			out.WriteByte(' ')
			continue
		}
		out.WriteByte(glob[i])
	}
	return strings.TrimSpace(out.String())
}

func (d *directives) allow(pos token.Pos, args []word) {
	switch {
	case len(args) >= 2 && args[0].text == "http":
		d.allowHTTP(args[1:])
	case len(args) >= 2 && args[0].text == "run":
		d.allowRun(args[1:])
	case len(args) >= 2 && args[0].text == "path":
		d.allowPaths(args[1:])
	case len(args) >= 2 && args[0].text == "tcp":
		d.allowTCP(args[1:])
	case len(args) == 1 && args[0].text == "loopback":
		d.allowLoopback(pos)
	case len(args) == 1 && args[0].text == "status":
		d.spec.Status = d.once(pos, "allow status")
	case len(args) == 2 && args[0].text == "usage":
		if folder, err := checkFolder(args[1].text); err != nil {
			d.errorf(args[1].pos, "%v", err)
		} else if d.once(pos, "allow usage") {
			d.spec.Usage = folder
		}
	case len(args) >= 2 && (args[0].text == "read" || args[0].text == "write"):
		d.allowFolders(args[0].text, args[1:])
	default:
		d.errorf(pos, "usage: //wake:allow http URLPREFIX…, tcp HOST:PORT…, run NAME…, path PATH…, loopback, status, "+
			"usage FOLDER, read FOLDER… or write FOLDER…, as in //wake:allow http https://hooks.example.com/path/")
	}
}

func (d *directives) budget(pos token.Pos, args []word) {
	if len(args) == 0 {
		d.errorf(pos, "usage: //wake:budget cpu=2s wall=10s memory=64MiB read=1GiB write=1GiB ops=10000")
	}
	for _, a := range args {
		if size, ok := strings.CutPrefix(a.text, "scratch="); ok {
			d.scratch(a.pos, size)
			continue
		}
		key, err := SetBudget(&d.spec.Budget, a.text)
		if err != nil {
			d.errorf(a.pos, "%v", err)
		}
		if key != "" {
			d.once(a.pos, "budget "+key)
		}
	}
}

// SplitBudget returns the words in the values of a flag or a setting, whether or not those have
// been split at their commas. A comma before a digit belongs to a number, as in memory=1,5GiB.
func SplitBudget(values []string) (words []string) {
	for _, value := range values {
		for piece := range strings.SplitSeq(value, ",") {
			if len(words) > 0 && strings.IndexAny(piece, "0123456789") == 0 {
				words[len(words)-1] += "," + piece
			} else {
				words = append(words, piece)
			}
		}
	}
	return words
}

// SetBudget sets one part of a budget from a word such as memory=64MiB. It returns the name of the
// part, which is empty if the word has no valid one.
func SetBudget(b *wake.Budget, word string) (key string, err error) {
	key, value, ok := strings.Cut(word, "=")
	if !ok {
		return "", fmt.Errorf("%q is not of the form key=value", word)
	}
	switch key {
	case "cpu":
		b.CPU, err = parseDuration(value)
	case "wall":
		b.Wall, err = parseDuration(value)
	case "memory":
		b.Memory, err = bytesize.Parse(value)
		if err == nil && (b.Memory < 1<<20 || b.Memory > 1<<40) {
			err = fmt.Errorf("%q is not between 1MiB and 1TiB", value)
		}
	case "read":
		b.Read, err = bytesize.Parse(value)
	case "write":
		b.Write, err = bytesize.Parse(value)
	case "ops":
		b.Ops, err = strconv.ParseInt(value, 10, 64)
		if err != nil || b.Ops < 0 {
			err = fmt.Errorf("%q is not a number of operations", value)
		}
	default:
		return "", fmt.Errorf("unknown budget %q; valid budgets are cpu, wall, memory, read, write and ops, "+
			"and in a script scratch", key)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", key, err)
	}
	return key, err
}

func (d *directives) number(pos token.Pos, what string, args []word, to *int, limit int) {
	if len(args) != 1 {
		d.errorf(pos, "usage: %s%s NUMBER", prefix, what)
		return
	}
	n, err := strconv.Atoi(args[0].text)
	if err != nil || n < 1 || n > limit {
		d.errorf(args[0].pos, "%q is not a number from 1 to %d", args[0].text, limit)
		return
	}
	if d.once(pos, what) {
		*to = n
	}
}

func parseDuration(s string) (time.Duration, error) {
	v, err := time.ParseDuration(s)
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration such as 500ms or 2s", s)
	}
	if v < time.Millisecond || v > 24*time.Hour {
		return 0, fmt.Errorf("%q is not between 1ms and 24h", s)
	}
	return v, nil
}

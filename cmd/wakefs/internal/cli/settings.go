package cli

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/wakefs/wakefs/triggers/script"
)

// settings loads the flags of a long-running command from environment variables and, for a node,
// from a YAML file. The flag definitions are the only list of settings: --write-buffers is also
// $WAKEFS_WRITE_BUFFERS and the key write-buffers.
//
// A file is read only if --config or $WAKEFS_CONFIG names it, so that a node started in a shell
// does not take the disks of the system service.
type settings struct {
	flags *pflag.FlagSet
	file  string
	print bool
	from  map[string]origin // by flag name; absent for defaults
}

// origin is where a setting comes from. A higher rank wins.
type origin struct {
	rank int
	text string
}

const (
	fromFile = iota + 1
	fromVariable
	fromCommandLine
)

// Flag annotations.
const (
	isSecret = "wakefs_secret" // never printed
	isOnce   = "wakefs_once"   // meant for one start, and harmful if it persists
)

// addFile adds the flags of a command that reads a settings file.
func (s *settings) addFile(f *pflag.FlagSet) {
	f.StringVar(&s.file, "config", "", "a YAML file of settings, keyed by the names of these flags (or $WAKEFS_CONFIG)")
	f.BoolVar(&s.print, "print-config", false, "print all settings as such a file, with their origins, and exit")
}

// mark annotates flags.
func mark(f *pflag.FlagSet, as string, names ...string) {
	for _, name := range names {
		if err := f.SetAnnotation(name, as, nil); err != nil {
			panic(err) // the flag is not defined
		}
	}
}

func is(f *pflag.Flag, what string) bool {
	_, ok := f.Annotations[what]
	return ok
}

// each calls do for each setting: the data directory first, then the others in definition order.
func (s *settings) each(do func(*pflag.Flag)) {
	do(s.flags.Lookup("data"))
	s.flags.VisitAll(func(f *pflag.Flag) {
		if !slices.Contains([]string{"data", "help", "config", "print-config"}, f.Name) {
			do(f)
		}
	})
}

func variable(flag string) string {
	return "WAKEFS_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// load sets each flag that is not on the command line from its variable, or else from the file.
func (s *settings) load(f *pflag.FlagSet) error {
	s.flags, s.from = f, map[string]origin{}
	var keys []key
	if f.Lookup("config") != nil {
		if s.file == "" {
			s.file = os.Getenv("WAKEFS_CONFIG")
		}
		if s.file != "" {
			var err error
			if keys, err = s.readFile(); err != nil {
				return &usageError{err}
			}
		}
	}
	var all error
	s.each(func(f *pflag.Flag) {
		name := variable(f.Name)
		text := os.Getenv(name)
		i := slices.IndexFunc(keys, func(k key) bool { return k.name == f.Name })
		var err error
		switch {
		case f.Changed:
			s.from[f.Name] = origin{fromCommandLine, "the command line"}
		case text != "":
			s.from[f.Name] = origin{fromVariable, "$" + name}
			if is(f, isOnce) {
				err = errOnce
				break
			}
			err = setText(f, text)
		case i >= 0:
			s.from[f.Name] = origin{fromFile, fmt.Sprintf("%s:%d", s.file, keys[i].line)}
			if keys[i].isList {
				err = set(f, keys[i].values)
			} else {
				err = setText(f, keys[i].values[0])
			}
		}
		if err != nil {
			at := s.from[f.Name]
			if at.rank == fromFile {
				at.text += ": " + f.Name
			}
			all = errors.Join(all, fmt.Errorf("%s: %w", at.text, err))
		}
	})
	if all != nil {
		return &usageError{all}
	}
	return nil
}

var errOnce = errors.New("this applies to a single start: give it on the command line")

// setText assigns the text of a variable, or of a scalar in the file. Commas separate the values
// of a list.
func setText(f *pflag.Flag, text string) error {
	if _, isList := f.Value.(pflag.SliceValue); !isList {
		return set(f, []string{text})
	}

	in := csv.NewReader(strings.NewReader(text))
	in.TrimLeadingSpace = true
	lines, err := in.ReadAll()
	values := slices.Concat(lines...)
	isUnclear := func(v string) bool { return v == "" || v != strings.TrimSpace(v) }
	if err != nil || len(lines) > 1 || slices.ContainsFunc(values, isUnclear) {
		return errors.New("need comma-separated values on one line, none of them empty or followed by a space; " +
			"quote a value that contains a comma or a quote")
	}
	return set(f, values)
}

// set assigns a value, or a list of values, to a flag.
func set(f *pflag.Flag, values []string) error {
	for _, v := range values {
		if v == "~" || strings.HasPrefix(v, "~/") {
			return fmt.Errorf("%s: only a shell expands ~: write the full path", v)
		}
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return list.Replace(values)
	}
	if len(values) != 1 {
		return errors.New("need one value, not a list")
	}
	if f.Value.Set(values[0]) == nil {
		return nil
	}
	need := map[string]string{
		"bool": "true or false", "int": "a whole number", "duration": "a time such as 30s",
	}[f.Value.Type()]
	return fmt.Errorf("%q: need %s", values[0], need)
}

// blame adds the origin of a flag's value to an error about it, unless it is on the command line.
func (s *settings) blame(err error) error {
	if err == nil || !isUsage(err) {
		return err
	}
	name := regexp.MustCompile(`^--([a-z-]+)`).FindStringSubmatch(err.Error())
	if name == nil {
		return err
	}
	if at := s.from[name[1]]; at.rank == fromFile || at.rank == fromVariable {
		return usagef("%w (from %s)", err, at.text)
	}
	return err
}

// token returns the token from --token or --token-file, whichever has the higher rank. A missing
// file is not an error, because an admitted machine needs no token.
func (s *settings) token(token, file string, log *slog.Logger) (string, error) {
	t, f := s.from["token"], s.from["token-file"]
	switch {
	case file == "" || t.rank > f.rank:
		return token, nil
	case t.rank == f.rank:
		return "", usagef("--token and --token-file are both given: leave one out")
	}
	b, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		log.Warn("the token file does not exist; it is needed until this machine has been admitted", "file", file)
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// key is a setting in a file.
type key struct {
	name   string
	line   int
	values []string
	isList bool // otherwise there is one value
}

// readFile reads the settings file. Errors include line numbers.
func (s *settings) readFile() ([]key, error) {
	root, err := readYAML(s.file)
	if err != nil {
		return nil, err
	}
	var names []string
	s.each(func(f *pflag.Flag) { names = append(names, f.Name) })
	var keys []key
	var all error
	for i := 0; i+1 < len(root); i += 2 {
		k := key{name: root[i].Value, line: root[i].Line}
		bad := func(format string, args ...any) {
			all = errors.Join(all, fmt.Errorf("%s:%d: %s: %w", s.file, k.line, k.name, fmt.Errorf(format, args...)))
		}
		if before := slices.IndexFunc(keys, func(o key) bool { return o.name == k.name }); before >= 0 {
			bad("already set in line %d", keys[before].line)
			continue
		}
		switch f := s.flags.Lookup(k.name); {
		case !slices.Contains(names, k.name):
			bad("there is no such setting%s; `wakefs up --print-config` shows all", script.DidYouMean(k.name, names))
			continue
		case is(f, isOnce):
			bad("%w", errOnce)
			continue
		}
		if k.values, err = values(root[i+1]); err != nil {
			bad("%w", err)
		}
		k.isList = cmp.Or(root[i+1].Alias, root[i+1]).Kind == yaml.SequenceNode
		keys = append(keys, k)
	}
	return keys, all
}

// readYAML returns the keys and values of a file, alternating.
func readYAML(file string) ([]*yaml.Node, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("the settings: %w", err)
	}
	bad := func(line int, format string, args ...any) ([]*yaml.Node, error) {
		return nil, fmt.Errorf("%s:%d: %w", file, line, fmt.Errorf(format, args...))
	}
	line, tab := 0, 0
	for text := range bytes.Lines(b) {
		line++
		if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
			return bad(line, "invalid UTF-8")
		}
		if indent := text[:len(text)-len(bytes.TrimLeft(text, " \t"))]; tab == 0 && bytes.IndexByte(indent, '\t') >= 0 {
			tab = line
		}
	}
	var docs []yaml.Node
	var wrong *yaml.LoadError
	switch err := yaml.Load(b, &docs, yaml.WithAllDocuments()); {
	case err != nil && tab > 0: // tabs are invisible, and the parser's errors for them vary
		return bad(tab, "the line begins with a tab: YAML is indented with spaces")
	case errors.As(err, &wrong):
		return bad(max(1, wrong.Mark.Line),
			"invalid YAML: %s; a value that begins with one of []{}#&*!|>%%@` or has \": \" in it needs quotes",
			wrong.Message)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", file, err)
	case len(docs) > 1:
		return bad(docs[1].Line, "a second document begins here: only one is allowed")
	case len(docs) == 0 || docs[0].Content[0].Tag == "!!null":
		return nil, nil
	}
	root := docs[0].Content[0]
	if root.Kind != yaml.MappingNode {
		return bad(root.Line, "need lines such as `mount: /mnt/wakefs`")
	}
	return root.Content, nil
}

// serviceFile holds the settings of the system service.
const serviceFile = "/etc/wakefs/wakefs.yaml"

// serviceData returns the data directory of the system service. It returns "" if there is none or
// the file is invalid; `wakefs up` reports that.
func serviceData() string {
	root, err := readYAML(cmp.Or(os.Getenv("WAKEFS_CONFIG"), serviceFile))
	for i := 0; err == nil && i+1 < len(root); i += 2 {
		if root[i].Value == "data" && filepath.IsAbs(root[i+1].Value) {
			return root[i+1].Value
		}
	}
	return ""
}

// values returns the value of a scalar, or the values of a list of scalars.
func values(n *yaml.Node) ([]string, error) {
	switch {
	case n.Kind == yaml.AliasNode:
		return values(n.Alias)
	case n.Kind == yaml.ScalarNode && n.Tag == "!!null":
		return nil, errors.New("it has no value: give one, or remove the line")
	case n.Kind == yaml.ScalarNode:
		return []string{n.Value}, nil
	case n.Kind != yaml.SequenceNode:
		return nil, errors.New("need a value, or a list of values")
	}
	list := []string{}
	for _, e := range n.Content {
		if e.Kind == yaml.SequenceNode {
			return nil, errors.New("need a list of values, not of lists")
		}
		v, err := values(e)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", e.Line, err)
		}
		list = append(list, v...)
	}
	return list, nil
}

// commentWidth is the column at which comments in a printed file wrap.
const commentWidth = 100

// write prints all settings as a file for --config. Defaults and secrets are commented out.
func (s *settings) write(out io.Writer) error {
	var all error
	s.each(func(f *pflag.Flag) {
		if is(f, isOnce) {
			return
		}
		value := &yaml.Node{Kind: yaml.ScalarNode, Value: f.Value.String()}
		switch list, ok := f.Value.(pflag.SliceValue); {
		case ok:
			value = &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
			for _, v := range list.GetSlice() {
				value.Content = append(value.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: v})
			}
		case f.Value.Type() == "string" || f.Value.Type() == "duration":
			value.Tag = "!!str"
		}
		from, given := s.from[f.Name]
		hide := is(f, isSecret) && f.Value.String() != ""
		if hide {
			value.Value = "(not shown)"
		}
		b, err := yaml.Dump(&yaml.Node{
			Kind: yaml.MappingNode, Content: []*yaml.Node{{Kind: yaml.ScalarNode, Value: f.Name}, value},
		})
		all = errors.Join(all, err)
		text := strings.ToUpper(f.Usage[:1]) + strings.ReplaceAll(f.Usage[1:], "repeat it", "a list")
		fmt.Fprintf(out, "# %s\n", strings.ReplaceAll(fold(text, commentWidth-2), "\n", "\n# "))
		line := strings.TrimSuffix(string(b), "\n")
		if !given || hide {
			line = "#" + line
		}
		if given {
			line += "  # from " + from.text
		}
		_, err = fmt.Fprintf(out, "%s\n\n", line)
		all = errors.Join(all, err)
	})
	known := []string{"WAKEFS_CONFIG"}
	s.each(func(f *pflag.Flag) { known = append(known, variable(f.Name)) })
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "WAKEFS_") && !slices.Contains(known, name) {
			fmt.Fprintf(out, "# $%s is not a setting%s\n", name, script.DidYouMean(name, known))
		}
	}
	return all
}

// fold wraps text between words.
func fold(text string, width int) string {
	var b strings.Builder
	used := 0
	for _, word := range strings.Fields(text) {
		n := utf8.RuneCountInString(word)
		switch {
		case used == 0:
		case used+1+n > width:
			b.WriteByte('\n')
			used = 0
		default:
			b.WriteByte(' ')
			used++
		}
		b.WriteString(word)
		used += n
	}
	return b.String()
}

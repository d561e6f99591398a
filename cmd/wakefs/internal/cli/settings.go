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

// settings are the flags of a command that stays, which also come from variables, and for a node from a YAML file. The definitions of the
// flags are the only list of them: a flag --write-buffers is $WAKEFS_WRITE_BUFFERS and the key write-buffers.
//
// Only --config and $WAKEFS_CONFIG name a file: a node that somebody tries in a shell is not to take the disks of the one that the machine
// runs as a service.
type settings struct {
	flags *pflag.FlagSet
	file  string
	print bool
	from  map[string]origin // by flag; absent: the default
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

// What is special about a flag, as annotations of it.
const (
	isSecret = "wakefs_secret" // it is not shown
	isOnce   = "wakefs_once"   // it is for one start, and harmful at each
)

// addFile adds the flags of a command that reads a file.
func (s *settings) addFile(f *pflag.FlagSet) {
	f.StringVar(&s.file, "config", "", "a YAML file with settings: the names of these flags and their values (or $WAKEFS_CONFIG)")
	f.BoolVar(&s.print, "print-config", false, "print all settings as such a file, and where each comes from; start nothing")
}

// mark annotates flags.
func mark(f *pflag.FlagSet, as string, names ...string) {
	for _, name := range names {
		if err := f.SetAnnotation(name, as, nil); err != nil {
			panic(err) // there is no such flag
		}
	}
}

func is(f *pflag.Flag, what string) bool {
	_, ok := f.Annotations[what]
	return ok
}

// each calls do for each setting: first the data directory, which other commands have too, then in the order in which they are defined.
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

// load gives each flag that is not on the command line its value from a variable, or else from the file.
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
			values := []string{text}
			if _, list := f.Value.(pflag.SliceValue); list {
				if values, err = csv.NewReader(strings.NewReader(text)).Read(); err != nil {
					err = errors.New("need values with commas between them, and one that has a comma or a quote itself in quotes")
					break
				}
			}
			err = set(f, values)
		case i >= 0:
			s.from[f.Name] = origin{fromFile, fmt.Sprintf("%s:%d", s.file, keys[i].line)}
			err = set(f, keys[i].values)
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

var errOnce = errors.New("this is for one start: give it on the command line")

// set gives a flag its value, or those of a list.
func set(f *pflag.Flag, values []string) error {
	for _, v := range values {
		if v == "~" || strings.HasPrefix(v, "~/") {
			return fmt.Errorf("%s: only a shell knows what ~ is: write the whole path", v)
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
	need := map[string]string{"bool": "true or false", "int": "a whole number", "duration": "a time such as 30s"}[f.Value.Type()]
	return fmt.Errorf("%q: need %s", values[0], need)
}

// blame adds to an error about a flag where its value comes from, if that is not in sight.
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

// token reads --token-file if that is what counts. A file that is gone is no error: who was let in once needs no token.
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
		log.Warn("the token's file is not there; it is needed until this machine was let in", "file", file)
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// key is a setting in a file.
type key struct {
	name   string
	line   int
	values []string
}

// readFile reads the settings of a file. Errors name its lines.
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
			bad("it is in line %d already", keys[before].line)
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
		keys = append(keys, k)
	}
	return keys, all
}

// readYAML returns the keys and values of a file, in turns.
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
			return bad(line, "this is not in UTF-8")
		}
		if indent := text[:len(text)-len(bytes.TrimLeft(text, " \t"))]; tab == 0 && bytes.IndexByte(indent, '\t') >= 0 {
			tab = line
		}
	}
	var docs []yaml.Node
	var wrong *yaml.LoadError
	switch err := yaml.Load(b, &docs, yaml.WithAllDocuments()); {
	case err != nil && tab > 0: // which nobody sees, and the parser calls many names
		return bad(tab, "the line begins with a tab: YAML is indented with spaces")
	case errors.As(err, &wrong):
		return bad(max(1, wrong.Mark.Line), "this is no YAML: %s; a value that begins with one of []{}#&*!|>%%@` or has \": \" in it needs quotes", wrong.Message)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", file, err)
	case len(docs) > 1:
		return bad(docs[1].Line, "a second document begins here: a file has one")
	case len(docs) == 0 || docs[0].Content[0].Tag == "!!null":
		return nil, nil
	}
	root := docs[0].Content[0]
	if root.Kind != yaml.MappingNode {
		return bad(root.Line, "need lines such as `mount: /mnt/wakefs`")
	}
	return root.Content, nil
}

// serviceFile has the settings of the node that a machine runs as a service.
const serviceFile = "/etc/wakefs/wakefs.yaml"

// serviceData is the data directory of that node; empty: there is none, or it is for `wakefs up` to say what is wrong with the file.
func serviceData() string {
	root, err := readYAML(cmp.Or(os.Getenv("WAKEFS_CONFIG"), serviceFile))
	for i := 0; err == nil && i+1 < len(root); i += 2 {
		if root[i].Value == "data" && filepath.IsAbs(root[i+1].Value) {
			return root[i+1].Value
		}
	}
	return ""
}

// values are those of a scalar or of a list of them.
func values(n *yaml.Node) ([]string, error) {
	switch {
	case n.Kind == yaml.AliasNode:
		return values(n.Alias)
	case n.Kind == yaml.ScalarNode && n.Tag == "!!null":
		return nil, errors.New("it has no value: give one, or take the line out")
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

// commentWidth is where comments in a printed file are broken.
const commentWidth = 100

// write prints all settings as a file that can be given as --config. What is the default is a comment, and so are secrets.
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
		b, err := yaml.Dump(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{{Kind: yaml.ScalarNode, Value: f.Name}, value}})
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
			fmt.Fprintf(out, "# $%s is no setting%s\n", name, script.DidYouMean(name, known))
		}
	}
	return all
}

// fold breaks a text into lines of a width, between words.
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

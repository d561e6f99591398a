package script

import (
	"errors"
	"fmt"
	"go/token"
	"io"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// ParamsFile returns the name of the file that holds a function's values: YAML with a line
// "Name: value" for each parameter that does not have its default.
func ParamsFile(name string) string { return name + ".params" }

// Values returns the explicit values among a function's files, unchecked, by parameter.
func Values(name string, files map[string]string) (map[string]string, error) {
	v, err := parseValues(name, files)
	if err != nil {
		return nil, err
	}
	values := make(map[string]string)
	for key, value := range v.all {
		values[key.Value] = value.Value
	}
	return values, nil
}

// SetValues returns a copy of a function's files with these values added to its explicit ones. It
// checks only the values given. Comments stay.
func SetValues(name string, files, values map[string]string) (map[string]string, error) {
	s, err := parseFiles(token.NewFileSet(), name, files)
	if err != nil {
		return nil, err
	}
	s.declareParams()
	if err := s.err(); err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if s.param(key) == nil {
			return nil, errors.New(s.unknownParam(key))
		}
	}
	if len(values) == 0 {
		return maps.Clone(files), nil
	}
	v, err := parseValues(name, files)
	if err != nil {
		return nil, err
	}
	for _, p := range s.params {
		text, given := values[p.Name]
		if !given {
			continue
		}
		if text, err = CheckValue(&p.Param, text); err != nil {
			return nil, fmt.Errorf("%s: %w", p.Name, err)
		}
		v.set(&p.Param, text)
	}
	return v.store(files)
}

// UnsetValues returns a copy of a function's files without the explicit values of these names.
func UnsetValues(name string, files map[string]string, names ...string) (map[string]string, error) {
	v, err := parseValues(name, files)
	if err != nil {
		return nil, err
	}
	var kept []*yaml.Node
	for key, value := range v.all {
		if !slices.Contains(names, key.Value) {
			kept = append(kept, key, value)
		}
	}
	if len(kept) == len(v.pairs.Content) {
		return maps.Clone(files), nil
	}
	v.pairs.Content = kept
	return v.store(files)
}

// WithPlaceholders returns a copy of a function's files in which every required parameter has a
// value, so that a function can be compiled before anybody has configured it.
func WithPlaceholders(name string, files map[string]string) (map[string]string, error) {
	params, err := Params(name, files)
	if err != nil {
		return nil, err
	}
	values := make(map[string]string)
	for _, p := range params {
		if p.Required && !p.Set {
			values[p.Name] = placeholderOf(&p)
		}
	}
	return SetValues(name, files, values)
}

// readValues gives the declared parameters their explicit values.
func (s *source) readValues() {
	v, errs := parseValues(s.name, s.text)
	if errs != nil {
		s.errs = append(s.errs, errs.(funcapi.ScriptErrors)...)
		return
	}
	for key, value := range v.all {
		p := s.param(key.Value)
		if p == nil {
			s.errs = append(s.errs, v.errorAt(key, s.unknownParam(key.Value))...)
			continue
		}
		text, err := CheckValue(&p.Param, value.Value)
		if err != nil {
			s.errs = append(s.errs, v.errorAt(value, p.Name+": "+err.Error())...)
			continue
		}
		p.Value, p.Set = text, true
	}
}

// valuesFile is a parsed ParamsFile. Values are taken as they are written, whatever type YAML would
// give them: for a string parameter, 007 and no are just that.
type valuesFile struct {
	name     string
	document *yaml.Node
	pairs    *yaml.Node // the document's mapping
}

// parseValues parses the ParamsFile among files, which may be missing. Its error is of type Errors.
func parseValues(name string, files map[string]string) (*valuesFile, error) {
	const form = `each line must have the form "Name: value"`
	v := &valuesFile{name: ParamsFile(name), document: new(yaml.Node)}
	text := files[v.name]
	if !hasValues(text) {
		v.pairs = &yaml.Node{Kind: yaml.MappingNode}
		v.document = &yaml.Node{Kind: yaml.DocumentNode, HeadComment: strings.TrimSpace(text), Content: []*yaml.Node{v.pairs}}
		return v, nil
	}
	d := yaml.NewDecoder(strings.NewReader(text))
	if err := d.Decode(v.document); err != nil {
		return nil, funcapi.ScriptErrors{{File: v.name, Msg: err.Error() + "; " + form}}
	}
	if err := d.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil, funcapi.ScriptErrors{{File: v.name, Msg: "it has more than one YAML document; " + form}}
	}
	v.pairs = v.document.Content[0]
	if v.pairs.Kind != yaml.MappingNode {
		return nil, v.errorAt(v.pairs, form)
	}
	seen := make(map[string]bool)
	for key, value := range v.all {
		switch {
		case key.Kind != yaml.ScalarNode || value.Kind != yaml.ScalarNode:
			return nil, v.errorAt(key, form+"; put a value in quotes if it begins with a sign such as [, { or *")
		case seen[key.Value]:
			return nil, v.errorAt(key, fmt.Sprintf("%q is given twice", key.Value))
		}
		seen[key.Value] = true
	}
	return v, nil
}

// hasValues reports whether text has more than comments and empty lines.
func hasValues(text string) bool {
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line = strings.TrimSpace(line)
		if line != "" && line != "---" && line[0] != '#' {
			return true
		}
	}
	return false
}

func (v *valuesFile) errorAt(n *yaml.Node, msg string) funcapi.ScriptErrors {
	return funcapi.ScriptErrors{{File: v.name, Line: n.Line, Col: n.Column, Msg: msg}}
}

// all yields each name with its value.
func (v *valuesFile) all(yield func(key, value *yaml.Node) bool) {
	for pair := range slices.Chunk(v.pairs.Content, 2) {
		if !yield(pair[0], pair[1]) {
			return
		}
	}
}

func (v *valuesFile) set(p *funcapi.Param, text string) {
	node := yaml.Node{Kind: yaml.ScalarNode, Value: text}
	if p.Type == "string" {
		node.Tag = "!!str"
	}
	if strings.ContainsAny(text, "\r\n") {
		node.Style = yaml.DoubleQuotedStyle
	}
	for key, value := range v.all {
		if key.Value == p.Name {
			node.LineComment = value.LineComment
			*value = node
			return
		}
	}
	v.pairs.Content = append(v.pairs.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: p.Name}, &node)
}

// store returns a copy of files with v in it. Without values, the copy has no such file.
func (v *valuesFile) store(files map[string]string) (map[string]string, error) {
	files = maps.Clone(files)
	if len(v.pairs.Content) == 0 {
		delete(files, v.name)
		return files, nil
	}
	text, err := yaml.Dump(v.document, yaml.WithLineWidth(-1))
	if err != nil {
		return nil, fmt.Errorf("cannot write %s: %w", v.name, err)
	}
	files[v.name] = string(text)
	return files, nil
}

package script

import (
	"fmt"
	"go/token"
	"path"
	"slices"
	"strings"
)

// The placeholders of //wake:needs.
const (
	placeStem = "{stem}"
	placeName = "{name}"
)

// needs parses the names of //wake:needs NAME….
func (d *directives) needs(pos token.Pos, args []word) {
	if len(args) == 0 {
		d.errorf(pos, "usage: //wake:needs NAME…, as in //wake:needs {stem}.xml, or //wake:needs . for the whole folder")
		return
	}
	d.seen["needs"] = pos

	for _, a := range args {
		name := path.Clean(a.text)
		if err := checkNeed(a.text); err != nil {
			d.errorf(a.pos, "%v", err)
		} else if !slices.Contains(d.spec.Needs, name) {
			d.spec.Needs = append(d.spec.Needs, name)
		}
	}
}

// checkNeed returns an error unless need names one path at or below the folder of a file.
func checkNeed(need string) error {
	literal := fillNeed(need, "x", "x")
	switch {
	case path.IsAbs(literal):
		return fmt.Errorf("%q starts with /; name it from the folder of the file that arrives, as in {stem}.xml", need)
	case slices.Contains(strings.Split(literal, "/"), ".."):
		return fmt.Errorf("%q leaves the folder of the file that arrives; name a file in that folder, or below it", need)
	case strings.HasPrefix(need, "!"):
		return fmt.Errorf("%q is an exclusion, but //wake:needs takes names; write \\! if the name begins so", need)
	}

	rest := strings.NewReplacer(placeStem, "x", placeName, "x").Replace(need)
	for i := 0; i < len(rest); i++ {
		switch rest[i] {
		case '\\':
			i++
		case '*', '?', '[':
			return fmt.Errorf("%q is a glob, which cannot tell when all of its files are there; "+
				"list each name, as in {stem}.xml, or write . for the whole folder", need)
		case '{':
			return fmt.Errorf("%q has an unknown placeholder; use {stem} or {name}, and list each name by itself", need)
		}
	}
	return nil
}

// NeedsOf returns the clean, absolute paths that must be whole before the function is called for
// the arrival of file. There are none unless WantsReady(file).
func (s *Spec) NeedsOf(file string) []string {
	if len(s.Needs) == 0 || !s.WantsReady(file) {
		return nil
	}
	dir, name := path.Split(file)
	stem := s.stemOf(file)

	var paths []string
	for _, need := range s.Needs {
		paths = append(paths, path.Join(dir, fillNeed(need, stem, name)))
	}
	return paths
}

// OwnNeedsOf returns those of NeedsOf that go with this file alone: the names with {stem} or
// {name}, and its folder if that is needed whole.
func (s *Spec) OwnNeedsOf(file string) (paths []string) {
	for i, p := range s.NeedsOf(file) {
		need := s.Needs[i]
		if need == "." || fillNeed(need, "a", "a") != fillNeed(need, "b", "b") {
			paths = append(paths, p)
		}
	}
	return paths
}

// fillNeed replaces the placeholders in need, and removes the backslashes that quote a character.
func fillNeed(need, stem, name string) string {
	var out strings.Builder
	for need != "" {
		switch {
		case strings.HasPrefix(need, placeStem):
			out.WriteString(stem)
			need = need[len(placeStem):]
		case strings.HasPrefix(need, placeName):
			out.WriteString(name)
			need = need[len(placeName):]
		case need[0] == '\\' && len(need) > 1:
			out.WriteByte(need[1])
			need = need[2:]
		default:
			out.WriteByte(need[0])
			need = need[1:]
		}
	}
	return out.String()
}

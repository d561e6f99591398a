package trial

import (
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// PlaceFor returns a path at which an event of the given type wakes the script. It uses the
// sample's name if that can match, and a similar name otherwise.
func PlaceFor(prog *script.Program, typ wake.EventType, name string) string {
	stem := strings.TrimSuffix(name, path.Ext(name))
	if stem == "" {
		stem = "sample"
	}
	first := ""
	for _, keep := range []bool{true, false} {
		for _, r := range prog.Spec.Rules {
			if !slices.Contains(r.Events, typ) {
				continue
			}
			for _, glob := range r.Globs {
				place := matching(glob, stem)
				if whole := path.Join(path.Dir(place), name); keep && doublestar.MatchUnvalidated(glob, whole) {
					place = whole
				} else if keep {
					continue
				}
				if prog.Spec.Wakes(typ, place, "") {
					return place
				}
				if first == "" {
					first = place
				}
			}
		}
	}
	if first == "" {
		return "/" + name
	}
	return first
}

// matching returns a path that matches glob, with stem for the last wildcard.
func matching(glob, stem string) string {
	parts := strings.Split(firstAlternatives(glob), "/")
	for i, part := range parts {
		last := i == len(parts)-1
		switch {
		case part == "**" && !last:
			parts[i] = "" // match zero folders
			continue
		case part == "**":
			parts[i] = stem
			continue
		}
		fill := "x"
		if last {
			fill = stem
		}
		var out strings.Builder
		for rest := part; rest != ""; rest = rest[1:] {
			switch rest[0] {
			case '*':
				out.WriteString(fill)
				fill = ""
			case '?':
				out.WriteByte('x')
			case '[':
				class, after, _ := strings.Cut(rest[1:], "]")
				out.WriteByte(member(class))
				rest = "]" + after
			case '\\':
				if len(rest) > 1 {
					rest = rest[1:]
				}
				out.WriteByte(rest[0])
			default:
				out.WriteByte(rest[0])
			}
		}
		parts[i] = out.String()
	}
	return path.Clean(strings.Join(parts, "/"))
}

// firstAlternatives replaces each {a,b} with its first alternative.
func firstAlternatives(glob string) string {
	var out strings.Builder
	depth, skip := 0, 0 // nesting of braces; the depth of the alternatives being skipped, or 0
	for i := 0; i < len(glob); i++ {
		quoted := glob[i] == '\\' && i+1 < len(glob)
		switch {
		case quoted:
			i++
		case glob[i] == '{':
			depth++
			continue
		case glob[i] == '}':
			if skip == depth {
				skip = 0
			}
			depth--
			continue
		case glob[i] == ',' && depth > 0 && skip == 0:
			skip = depth
		}
		if skip == 0 && quoted {
			out.WriteByte('\\')
		}
		if skip == 0 {
			out.WriteByte(glob[i])
		}
	}
	return out.String()
}

// member returns a character that matches [class].
func member(class string) byte {
	if class == "" {
		return 'x'
	}
	if class[0] != '!' && class[0] != '^' {
		return class[0]
	}
	for _, c := range []byte("x0-") {
		if doublestar.MatchUnvalidated("["+class+"]", string(c)) {
			return c
		}
	}
	return '_'
}

package examples

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

var importBlock = regexp.MustCompile(`(?ms)^import \(\n(.*?)^\)\n`)

// joinedSource returns the Go files of a sample as one script, which begins with NAME.go. If there
// are several, each must have one block of imports.
func joinedSource(name string) ([]byte, error) {
	first := path.Join(name, name+".go")
	others, err := fs.Glob(sources, name+"/*.go")
	if err != nil {
		return nil, err
	}
	others = slices.DeleteFunc(others, func(file string) bool {
		return file == first || path.Base(file) == "compat.go" || strings.HasSuffix(file, "_test.go")
	})
	if len(others) == 0 {
		return sources.ReadFile(first)
	}

	var head, body []byte
	var imports []string
	for _, file := range append([]string{first}, others...) {
		text, err := sources.ReadFile(file)
		if err != nil {
			return nil, err
		}
		at := importBlock.FindSubmatchIndex(text)
		if at == nil {
			return nil, fmt.Errorf("%s has no block of imports", file)
		}

		if file == first {
			head = text[:at[0]]
		}
		imports = append(imports, strings.Fields(string(text[at[2]:at[3]]))...)
		body = append(body, text[at[1]:]...)
	}

	slices.Sort(imports)
	return fmt.Appendf(nil, "%simport (\n\t%s\n)\n%s", head, strings.Join(slices.Compact(imports), "\n\t"), body), nil
}

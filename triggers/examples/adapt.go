package examples

import (
	"regexp"
	"strings"
)

var (
	packageClause = regexp.MustCompile(`(?m)^package \w+$`)
	// a folder in /, at the start of a path in a directive, a comment or a string
	topFolder = regexp.MustCompile(`[\s"!]/[a-z]+\b`)
)

// Adapt returns the sample's source for a function of another name, with other folders in place of
// some of its Folders. The caller must check that the name is an identifier, and that the folders
// have no characters with a meaning in Go strings or in globs. The source expects its Python as
// NAME.py. To configure a sample without changing it, set its parameters instead.
func (s *Sample) Adapt(name string, folders map[string]string) string {
	return topFolder.ReplaceAllStringFunc(s.rename(string(s.Source), name), func(match string) string {
		if folder, ok := folders[match[1:]]; ok {
			return match[:1] + folder
		}
		return match
	})
}

// rename returns one of the sample's Go files for a function of another name.
func (s *Sample) rename(src, name string) string {
	return packageClause.ReplaceAllString(strings.ReplaceAll(src, s.Name+".py", name+".py"), "package "+name)
}

// Starter returns a short script to begin a function with. The name must be an identifier.
func Starter(name string) string { return strings.ReplaceAll(starter, "NAME", name) }

const starter = `// NAME writes the length of each file that arrives in /inbox beside it.
//
//wake:on ready /inbox/** !/inbox/**/*.length
package NAME

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Handle is called for each file, once it is complete.
func Handle(c *wake.Context, e wake.Event) error {
	data, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	c.Log("got", e.Name)
	return c.WriteFile(e.Path+".length", []byte(fmt.Sprintln(len(data))))
}
`

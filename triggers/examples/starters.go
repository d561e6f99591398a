package examples

import (
	"embed"
	"path"
	"slices"
	"strings"
)

//go:embed internal/starters
var starterFiles embed.FS

// Starters returns the names of the short scripts that users copy and change. The samples are
// applications, which users install.
func Starters() []string { return []string{"convert", "program", "table", "service", "cleanup"} }

// CopyStarter returns the script and the test of a new function that begins as one of the Starters,
// or nil if like is none of them. name must be an identifier.
func CopyStarter(like, name string) map[string]string {
	if !slices.Contains(Starters(), like) {
		return nil
	}

	files := map[string]string{}
	for _, ending := range []string{".go", "_test.go"} {
		text, err := starterFiles.ReadFile(path.Join("internal/starters", like, like+ending))
		if err != nil {
			panic(err) // cannot happen: the files are embedded
		}
		files[name+ending] = strings.Replace(string(text), "package "+like+"\n", "package "+name+"\n", 1)
	}
	return files
}

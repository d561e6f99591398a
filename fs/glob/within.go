package glob

import "strings"

// Within reports whether a clean path is a folder, or is below it. The root has all absolute paths.
func Within(p, folder string) bool {
	rest, ok := strings.CutPrefix(p, strings.TrimSuffix(folder, "/"))
	return p == folder || (ok && strings.HasPrefix(rest, "/"))
}

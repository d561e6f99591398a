package mountpoint

import (
	"fmt"
	"os"
	"strings"
)

// Paths in scripts begin at the root of the file system. People who have it mounted write where they see the file instead, and such a
// rule matches nothing.

// PathHint says what to write for a path or a glob that begins with where this machine has mounted the file system; it is empty for any other.
func PathHint(path string) string {
	mounts, err := wakefsMounts()
	if err != nil {
		return "" // it is only advice
	}
	for _, m := range mounts {
		mount := m.Mountpoint
		rest, ok := strings.CutPrefix(path, mount+"/")
		if !ok {
			continue
		}
		if _, err := os.Lstat(mount + mount); err == nil {
			return "" // the file system has such a folder, too
		}
		return fmt.Sprintf("%s is a path of this machine, which has the file system at %s; write /%s, as it is from its root", path, mount, rest)
	}
	return ""
}

// RuleHint is rooted for the globs of a function's rules, as `trigger list` has them.
func RuleHint(on []string) string {
	for _, rule := range on {
		for _, word := range strings.Fields(rule) {
			if advice := PathHint(word); advice != "" {
				return advice
			}
		}
	}
	return ""
}

package mountpoint

import (
	"fmt"
	"os"
	"strings"
)

// Paths in scripts start at the root of wakefs. Users often write the host path below the mount
// point instead, and such a rule matches nothing.

// PathHint suggests a correction for a path or glob that starts with a local mount point of wakefs.
// It returns "" for any other.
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
			return "" // wakefs really has such a directory
		}
		return fmt.Sprintf("%s is a host path below the mount point %s; write /%s, from the root of the file system",
			path, mount, rest)
	}
	return ""
}

// RuleHint applies PathHint to the globs of a function's rules, as `trigger list` prints them.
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

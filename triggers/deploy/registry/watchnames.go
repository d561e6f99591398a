package registry

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
)

const WatchPrefix = "watch:"

// IsWatch reports whether a trigger name is that of a watch.
func IsWatch(trigger string) bool { return strings.HasPrefix(trigger, WatchPrefix) }

// IsRegisteredWatch is like IsWatch, but excludes a script that merely has such a name.
func IsRegisteredWatch(t *fs.Trigger) bool { return IsWatch(t.Name) && t.Source == 0 }

// NamedWatch returns the name that a user gave to a watch, and false for any other registration.
func NamedWatch(t *fs.Trigger) (name string, ok bool) {
	return strings.TrimPrefix(t.Name, WatchPrefix), IsRegisteredWatch(t) && !t.Idle
}

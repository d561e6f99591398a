package node

import (
	"runtime/debug"

	"github.com/wakefs/wakefs/fs/wire"
)

// Version returns the release, followed by the commit it was built from if that is known.
func Version() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" && len(s.Value) >= 10 {
				return wire.ReleaseVersion + "+" + s.Value[:10]
			}
		}
	}
	return wire.ReleaseVersion
}

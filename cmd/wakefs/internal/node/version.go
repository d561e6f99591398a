package node

import "runtime/debug"

// release is the version number of this source tree.
const release = "0.10.0-dev"

// Version returns the release, followed by the commit it was built from if that is known.
func Version() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" && len(s.Value) >= 10 {
				return release + "+" + s.Value[:10]
			}
		}
	}
	return release
}

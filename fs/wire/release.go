package wire

import (
	"fmt"
)

// ReleaseVersion is the version number of this source tree. All other forms derive from it.
const ReleaseVersion = "0.11.0-dev"

// A Release is the N of a version number 0.N.P. Nodes and mounts work with those of the previous
// release and of the next one, and with no others.
type Release uint8

// ThisRelease returns the release of ReleaseVersion.
func ThisRelease() (r Release) {
	_, _ = fmt.Sscanf(ReleaseVersion, "0.%d.", &r) // TestThisRelease checks that
	return r
}

// WorksWith reports whether two releases are the same, or follow each other.
func (r Release) WorksWith(other Release) bool { return max(r, other)-min(r, other) <= 1 }

// EarlierReleases stands for all releases up to 0.9.0, which a peer cannot tell apart.
const EarlierReleases Release = 9

func (r Release) String() string {
	if r <= EarlierReleases {
		return "0.9.0 or earlier"
	}
	return fmt.Sprintf("0.%d.0", uint8(r))
}

// A ReleaseError refuses a connection whose ends are more than one release apart. Callers get it
// inside an error of KindUnavailable, since an upgrade ends it.
type ReleaseError struct {
	Node   Release // of the end that listens
	Caller Release // of the end that connects: another node, a mount or a command
}

func (e *ReleaseError) Error() string {
	const together = "stop all nodes, and upgrade them together"
	if e.Node < e.Caller {
		return fmt.Sprintf("a node runs release %v, which is too old to work with release %v; %s",
			e.Node, e.Caller, together)
	}
	return fmt.Sprintf("release %v is too old to work with a node of release %v; "+
		"upgrade the mount or command, or if it is a node, %s", e.Caller, e.Node, together)
}

// checkReleases returns a *ReleaseError unless a node can serve a caller.
func checkReleases(node, caller Release) error {
	if node.WorksWith(caller) {
		return nil
	}
	return &ReleaseError{Node: node, Caller: caller}
}

// checkRelease returns a *ReleaseError if the preamble of the peer must be refused.
func (c *serverConn) checkRelease(p preamble) error {
	if p.release == silentRelease {
		if err := c.noteSilence(p.class); err != nil {
			return err
		}
	}
	return checkReleases(ThisRelease(), p.release)
}

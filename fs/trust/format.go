package trust

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// errEarlierRelease refuses a Request that lacks a field which release 0.10.0 sends.
var errEarlierRelease = fs.E("join", fs.KindUnsupported, "",
	&wire.ReleaseError{Node: wire.ThisRelease(), Caller: wire.EarlierReleases})

// knownFormat is the metadata format that this release serves, as in meta.NewestFormat.
const knownFormat = 5

// checkFormat returns KindUnsupported if the node that sent q cannot serve the metadata. Such a
// node would store data and count as a member, but never get a replica.
func checkFormat(q *Request) error {
	if q.Format >= knownFormat {
		return nil
	}
	return errEarlierRelease
}

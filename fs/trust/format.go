package trust

import "github.com/wakefs/wakefs/fs"

// knownFormat is the metadata format that this release serves, as in meta.NewestFormat.
const knownFormat = 5

// checkFormat returns KindUnsupported if the node that sent q cannot serve the metadata. Such a node
// would store data and count as a member, but never get a replica.
func checkFormat(q *Request) error {
	if q.Format >= knownFormat {
		return nil
	}
	return fs.Errorf("join", fs.KindUnsupported, "",
		"this file system has metadata format %d, which the joining node's release does not know; upgrade that node", knownFormat)
}

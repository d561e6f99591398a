package trust

import "github.com/wakefs/wakefs/fs"

// knownFormat is the newest metadata format that this release can serve, as in meta.NewestFormat.
const knownFormat = 5

// RequireFormat makes Admit refuse nodes that cannot serve the metadata. Such a node would store
// data and count as a member, but never get a replica. needed returns the format that a node must
// know, or 0 if any will do.
func (a *Authority) RequireFormat(needed func() (int, error)) { a.neededFormat.Store(&needed) }

// checkFormat returns KindUnsupported if the node that sent q runs too early a release.
func (a *Authority) checkFormat(q *Request) error {
	needed := a.neededFormat.Load()
	if needed == nil || q.Format >= knownFormat {
		return nil
	}
	format, err := (*needed)()
	if err != nil || q.Format >= format {
		return err
	}
	return fs.Errorf("join", fs.KindUnsupported, "",
		"this file system has metadata format %d, which the joining node's release does not know; upgrade that node", format)
}

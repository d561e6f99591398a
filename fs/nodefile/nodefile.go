// Package nodefile reads node.json, which says whose data directory a directory is. The node keeps
// its disks there too. A process that attaches through the node's socket needs only the header.
package nodefile

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// Version is the format version of the data directory.
const Version = 1

// Name is the name of the file in the data directory.
const Name = "node.json"

// Header identifies a node and its file system.
type Header struct {
	Version int         `json:"version"`
	System  fs.SystemID `json:"system,omitempty"` // empty if created before file systems had IDs
	Node    string      `json:"node,omitempty"`   // this node's ID
}

func (h *Header) header() *Header { return h }

// Load decodes the file into a Header, or into a struct that embeds one. If there is no file, Load
// sets only the version.
func Load(data string, into interface{ header() *Header }) error {
	l := into.header()
	b, err := Read(data)
	if fs.KindOf(err) == fs.KindNotFound {
		l.Version = Version
		return nil
	}
	if fs.KindOf(err) == fs.KindAccess {
		return fmt.Errorf("the data directory %s belongs to another user: "+
			"run this as that user, as root, or with another --data", data)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(data, Name), err)
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Errorf("%s is damaged (%w): put a copy of it back, or move the data directory away and "+
			"let the node rejoin its cluster or, if it has none, run `wakefs restore`", filepath.Join(data, Name), err)
	}
	if l.Version > Version {
		return fmt.Errorf("%s was created by a newer wakefs (layout %d; this one supports %d): run that version",
			data, l.Version, Version)
	}
	return nil
}

// Read returns the content of the file.
func Read(data string) ([]byte, error) {
	dir, err := disk.OpenDir(data)
	if err != nil {
		return nil, err
	}
	defer dir.Close() // nothing was written
	return disk.ReadFile(dir, Name, 1<<20)
}

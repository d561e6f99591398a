package archive

import (
	"encoding/json"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
)

// position is the file position.json.
type position struct {
	Applied uint64    `json:"applied"`
	Seen    time.Time `json:"seen"`
}

// NotePosition tells a disk how far the metadata is.
func WritePosition(d disk.FS, applied uint64, now time.Time) error {
	if err := d.MkdirAll(copiesDir); err != nil {
		return err
	}
	b, err := json.Marshal(position{Applied: applied, Seen: now.UTC()})
	if err != nil {
		return err
	}
	return disk.WriteFile(d, positionFile, b)
}

// Ahead is Behind for metadata that has so many entries applied.
func Ahead(d disk.FS, applied uint64) (seen time.Time, err error) {
	var p position
	b, err := disk.ReadFile(d, positionFile, 4096)
	if err == nil && json.Unmarshal(b, &p) == nil && p.Applied > applied { // a damaged one tells nothing
		seen = p.Seen
	}
	records, err := copyRecords(d, false)
	if err != nil {
		return seen, err
	}
	for _, r := range records {
		if r.Applied <= applied {
			continue
		}
		if r.Taken.After(seen) {
			seen = r.Taken
		}
		if err := disk.RemoveAll(d, r.dir+aheadSuffix); err != nil {
			return seen, err
		}
		if err := d.Rename(r.dir, r.dir+aheadSuffix); err != nil {
			return seen, err
		}
	}
	return seen, nil
}

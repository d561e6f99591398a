package archive

import (
	"encoding/json"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
)

// position is the content of position.json.
type position struct {
	Applied uint64    `json:"applied"`
	Seen    time.Time `json:"seen"`
}

// WritePosition records an applied index on a data disk, for Ahead.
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

// Ahead checks whether a data disk has seen metadata beyond an applied index. It returns when it
// last did, or the zero time. Copies of the newer metadata are set aside, so that they are not
// pruned.
func Ahead(d disk.FS, applied uint64) (seen time.Time, err error) {
	var p position
	b, err := disk.ReadFile(d, positionFile, 4096)
	if err == nil && json.Unmarshal(b, &p) == nil && p.Applied > applied { // ignore a corrupt file
		seen = p.Seen
	}
	ahead, err := setAside(d, applied, applied)
	if len(ahead) > 0 && (seen.IsZero() || ahead[0].Applied >= p.Applied) {
		seen = ahead[0].Taken
	}
	return seen, err
}

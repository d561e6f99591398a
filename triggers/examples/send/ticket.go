package send

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A ticket binds an upload to one version of a file.
type ticket struct {
	Path    string
	Version string // see versionOf
	Size    int64
	ModTime int64    // ns
	Bucket  string   // empty in the tickets of release 0.4.0
	Key     string   // in the bucket
	Upload  string   // its ID
	Parts   []string // their ETags, once all are sent
	After   string   // the path of a file that it has given way to

	Small   bool  `json:",omitempty"` // the upload takes parts below minPart
	WasCut  bool  `json:",omitempty"` // and the link has cut one
	Numbers []int `json:",omitempty"` // of the Parts; if there are none, they count from 1
}

// unit returns the bytes for each number: part n begins at (n-1)*unit, and may cover several units.
func (t *ticket) unit() int64 {
	least := int64(minPart)
	if t.Small {
		least = smallPart
	}
	return max(least, (t.Size+maxParts-1)/maxParts)
}

// largestPart returns the bytes of a part on a good link.
func (t *ticket) largestPart() int64 { return (minPart + t.unit() - 1) / t.unit() * t.unit() }

// noteCut reports whether err is the first cut of a part, after which small parts may get through.
func (t *ticket) noteCut(err error) bool {
	isCut := errors.Is(err, errUnavailable) && !errors.Is(err, errFull)
	if !isCut || !t.Small || t.WasCut || t.Size <= t.unit() {
		return false
	}
	t.WasCut = true
	return true
}

// precedes reports whether t still needs room at the centre, and gets it before other.
func (t *ticket) precedes(other *ticket) bool {
	needsRoom := len(t.Parts) == 0 && isBelowIn(t.Path)
	return needsRoom && (t.Size < other.Size || (t.Size == other.Size && t.Path < other.Path))
}

// receipt is the record of a delivered file. It counts only for its destination. It has the size
// and the time too, because a file system that is restored from plain files reuses versions.
func (t *ticket) receipt() string {
	return fmt.Sprintf("%s %d %d %s/%s", t.Version, t.Size, t.ModTime, strings.TrimSuffix(Bucket, "/"), t.Key)
}

// isMisdirected reports whether the destination has changed since the upload was started.
func (t *ticket) isMisdirected() bool {
	otherBucket := t.Bucket != "" && t.Bucket != strings.TrimSuffix(Bucket, "/")
	return otherBucket || t.Key != keyOf(t.Path)
}

func keyOf(name string) string { return path.Join("/", Prefix, strings.TrimPrefix(name, In))[1:] }

func (c *call) ticketOf(name string) string { return c.stateOf(name, ".tickets") }
func (c *call) recordOf(name string) string { return c.stateOf(name, ".sent") }

func (c *call) stateOf(name, kind string) string {
	sum := sha256.Sum256([]byte(name))
	file := fmt.Sprintf("%02d/%x", sum[0]%ticketFolders, sum[:16])
	return path.Join(State, c.Trigger()+kind, file)
}

// load returns the ticket in a file, or nil.
func (c *call) load(name string) (*ticket, error) {
	data, err := c.ReadFile(name)
	if err != nil {
		return nil, unlessMissing(err)
	}
	t := new(ticket)
	if json.Unmarshal(data, t) != nil || !strings.HasSuffix(name, strings.TrimPrefix(c.ticketOf(t.Path), State)) {
		return nil, wake.Permanent(fmt.Errorf("%s is not a valid ticket; remove it", name))
	}
	return t, nil
}

func (c *call) save(t *ticket) error {
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return c.store(c.ticketOf(t.Path), data)
}

// store writes a file of the state, which is private because tickets have the names of files.
func (c *call) store(name string, data []byte) error {
	if err := c.WriteFile(name, data); err != nil {
		return err
	}
	return c.Chmod(name, 0o600)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Requests to the centre.

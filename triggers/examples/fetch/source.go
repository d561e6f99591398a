package fetch

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// An origin identifies the source to which a ledger belongs. It is stored beside the ledger.
type origin struct {
	Account string // the server and its user, or the folder of the node
	From    string
	Unseen  []string `json:",omitempty"` // the folders that no listing has read; "." is all
	Skips   bool     `json:",omitempty"` // the last listing had Existing=skip
}

// keptLedgers is how many ledgers of earlier sources are kept, for a return to one of them.
const keptLedgers = 8

func currentOrigin() origin {
	account := fmt.Sprintf("%q", []string{Kind, strings.ToLower(Server), path.Clean(Folder), User})
	return origin{Account: account, From: path.Clean(From)}
}

// shelf returns the folder that has the ledger while another source is set.
func (o origin) shelf() string {
	return fmt.Sprintf("%s/earlier/%.8x", State, sha256.Sum256([]byte(o.Account+o.From)))
}

// readOrigin returns the origin of the ledger. One of release 0.8.0 belongs to the current source.
func readOrigin(c *wake.Context) (origin, error) {
	o := currentOrigin()
	data, err := c.ReadFile(State + "/origin")
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return o, err
	case err == nil:
		if err := json.Unmarshal(data, &o); err != nil {
			return o, fmt.Errorf("%s/origin: %w", State, err)
		}
	}
	return o, nil
}

func (o origin) write(c *wake.Context) error {
	data, err := json.Marshal(o)
	if err != nil {
		return err
	}
	if old, err := c.ReadFile(State + "/origin"); err == nil && bytes.Equal(old, data) {
		return nil
	}
	return c.WriteFile(State+"/origin", data)
}

// openLedger returns the ledger of the current source.
func openLedger(c *wake.Context) (*ledger, origin, error) {
	o, err := readOrigin(c)
	if err != nil {
		return nil, o, err
	}
	l, err := readLedger(c)
	if err != nil {
		return nil, o, err
	}

	current := currentOrigin()
	current.Unseen = []string{"."}
	switch {
	case l.lines == 0:
		return l, current, nil
	case o.shelf() == current.shelf():
		return l, o, nil
	}

	c.Log("the source has changed, so the ledger of the earlier one is put aside")
	if err := moveLedger(c, State, o.shelf()); err != nil {
		return nil, o, err
	}
	if c.Exists(current.shelf()) {
		err = errors.Join(moveLedger(c, current.shelf(), State), c.Remove(current.shelf()))
	} else if o.From == current.From {
		err = errors.Join(write(c, State+"/ledger", l.forAnotherAddress()), current.write(c))
	}
	if err = errors.Join(err, dropOldestLedger(c)); err != nil {
		return nil, o, err
	}
	return openLedger(c)
}

// forAnotherAddress returns the entries for what may be the same folder. A file of known content is
// read again, and comes if it differs. No entry allows a deletion, or the replacement of a copy.
func (l *ledger) forAnotherAddress() []entry {
	list := []entry{{Size: int64(l.most)}}
	for _, e := range l.entries {
		if e.Sum != "" {
			e.Version = ""
		}
		e.Gone = true
		if e.State != toDelete && e.Was != toDelete {
			list = append(list, e)
		}
	}
	return list
}

func moveLedger(c *wake.Context, from, to string) error {
	return errors.Join(c.Rename(from+"/ledger", to+"/ledger"), c.Rename(from+"/origin", to+"/origin"))
}

func dropOldestLedger(c *wake.Context) error {
	shelves, err := c.ReadDir(State + "/earlier")
	if err != nil || len(shelves) <= keptLedgers {
		return err
	}

	c.Logf("the oldest of %d earlier sources is forgotten", len(shelves))
	oldest := slices.MinFunc(shelves, func(a, b wake.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	return c.RemoveAll(State + "/earlier/" + oldest.Name())
}

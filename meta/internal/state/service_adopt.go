package state

import (
	"math"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Adoption says what a copy of the state needs to become a file system of its own.
type Adoption struct {
	System fs.SystemID       // the new ID
	Time   int64             // ns
	Late   []fs.Locate       // locations that are newer than the copy
	Notes  map[string][]byte // replace those of the copy; an empty one is deleted
	// DisableTriggers keeps all functions from running until they are enabled.
	DisableTriggers bool
}

// Adopt turns a copy of the state into a new file system, which has no session and no member, and
// has lost all of its disks. It knows no address of the old one. Stripes stay in their groups, so
// the work does not grow with the data.
func Adopt(v kv.View, a *Adoption) error {
	ops, err := departures(v)
	if err == nil && a.DisableTriggers {
		ops, err = appendDisabling(v, ops)
	}
	if err != nil {
		return wrapErr("adopt", "", err)
	}
	for i := range a.Late {
		ops = append(ops, &a.Late[i])
	}
	m := NewMachine()
	for _, op := range ops {
		if _, _, err := m.Apply(v, &fs.Tx{Time: a.Time, Ops: []fs.Op{op}}); err != nil {
			return err
		}
	}
	for name, value := range a.Notes {
		if len(value) == 0 {
			v.Delete(NoteKey(name))
		} else {
			v.Set(NoteKey(name), value)
		}
	}
	v.Set([]byte{tagSystem}, []byte(a.System))
	return nil
}

// departures returns the operations that remove all machines and their disks.
func departures(r kv.Reader) (ops []fs.Op, err error) {
	err = eachNumber(r, tagSession, 0, math.MaxInt, func(k, _ []byte) error {
		ops = append(ops, &fs.CloseSession{ID: fs.SessionID(number(k))})
		return nil
	})
	if err != nil {
		return nil, err
	}
	members, err := Members(r)
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		ops = append(ops, &fs.DropMember{ID: m.ID})
	}
	servers, err := Servers(r)
	if err != nil {
		return nil, err
	}
	for _, s := range servers {
		// A disk of release 0.1.0 has no file system ID, and is recognized by its UUID.
		gone := fs.ServerInfo{ID: s.ID, UUID: "former " + s.UUID, Domain: s.Domain, Lost: true}
		ops = append(ops, &fs.PutServer{Info: gone})
	}
	groups, err := PGs(r)
	for _, pg := range groups {
		closed := fs.PG{ID: pg.ID, Epoch: pg.Epoch + 1, Scheme: pg.Scheme, Members: pg.Members, Weight: pg.Weight}
		ops = append(ops, &fs.PutPG{PG: closed})
	}
	return ops, err
}

func appendDisabling(r kv.Reader, ops []fs.Op) ([]fs.Op, error) {
	triggers, err := Triggers(r)
	for _, t := range triggers {
		ops = append(ops, &fs.SetTrigger{Name: t.Name, Source: t.Source, Disabled: true, Refused: t.Refused})
	}
	return ops, err
}

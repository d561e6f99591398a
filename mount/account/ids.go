package account

import (
	"context"
	"math/big"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// New users and groups get their IDs from this range. It lies above those of login.defs(5) and
// systemd, and below the subordinate IDs of containers.
const firstID, lastID = 70_000, 99_999

const anonymous = 65534

// usedNote is a big-endian number whose bit n says that firstID+n has been in use. Files outlive
// their owners, so no ID is chosen twice. The note is not encrypted, so that this also holds when a
// restore loses the users.
const usedNote = "used user ids"

// identity checks the identity of a new user, or chooses one.
func (e *edit) identity(id *Identity) (*Identity, error) {
	if id == nil {
		n, err := e.newID()
		return &Identity{UID: n, GID: n}, err
	}
	if id.UID == 0 {
		return nil, invalid("the user ID 0 is root's; choose the role administrator instead")
	}
	if id.UID == anonymous {
		return nil, invalid("anybody reads public buckets as user ID %d; choose another", anonymous)
	}
	if max(id.UID, id.GID) == ^uint32(0) {
		return nil, invalid("%d cannot be an ID; choose a smaller one", ^uint32(0))
	}
	if other := e.WithUID(id.UID); other != nil {
		return nil, invalid("the user ID %d belongs to %s; choose another", id.UID, other.Name)
	}
	if err := e.reserve(id.UID); err != nil {
		return nil, err
	}
	return id, e.reserve(id.GID)
}

// usedIDs returns the value of usedNote, and adds that to the Tx.
func (e *edit) usedIDs() (*big.Int, error) {
	if e.used == nil {
		old, err := e.s.meta.Note(e.ctx, usedNote)
		if err != nil {
			return nil, err
		}
		e.used = &fs.PutNote{Name: usedNote, Old: old, Value: old}
		e.tx.Ops = append(e.tx.Ops, e.used)
	}
	return new(big.Int).SetBytes(e.used.Value), nil
}

// reserve makes sure that an ID is never chosen.
func (e *edit) reserve(id uint32) error {
	if id < firstID || id > lastID {
		return nil
	}
	used, err := e.usedIDs()
	if err == nil {
		e.used.Value = used.SetBit(used, int(id-firstID), 1).Bytes()
	}
	return err
}

func (s *Store) idsOfFiles(ctx context.Context) (*big.Int, error) {
	found := new(big.Int)
	if s.fileIDs == nil {
		return found, nil
	}
	return found, (*s.fileIDs)(ctx, func(id uint32) {
		if firstID <= id && id <= lastID && found.Bit(int(id-firstID)) == 0 {
			found.SetBit(found, int(id-firstID), 1)
		}
	})
}

// newID chooses an ID that no user, group, key or file has or has had.
func (e *edit) newID() (uint32, error) {
	keys, err := e.s.keys.List(e.ctx)
	if err != nil {
		return 0, err
	}
	for _, k := range keys {
		for _, id := range append([]uint32{k.UID}, k.GIDs...) {
			if err := e.reserve(id); err != nil {
				return 0, err
			}
		}
	}
	used, err := e.usedIDs()
	if err != nil {
		return 0, err
	}
	ofFiles, err := e.ofFiles()
	if err != nil {
		return 0, err
	}
	e.used.Value = used.Or(used, ofFiles).Bytes()

	for id := uint32(firstID); id <= lastID; id++ {
		if used.Bit(int(id-firstID)) == 0 {
			return id, e.reserve(id)
		}
	}
	return 0, invalid("the IDs up to %d are used up; give one yourself", lastID)
}

// group returns the ID of one of Settings.Groups, and adds the group if its name is new.
func (e *edit) group(text string) (uint32, error) {
	if gid, ok := ParseID(text); ok {
		return gid, e.reserve(gid)
	}
	name, number, numbered := strings.Cut(text, ":")
	gid, valid := ParseID(number)
	known, exists := e.GroupID(name)
	switch {
	case numbered && !valid:
		return 0, invalid("%.70q is not a group; write NAME, GID or NAME:GID", text)
	case exists && numbered && gid != known:
		return 0, invalid("the group %s has the ID %d; leave out the number", name, known)
	case exists:
		return known, nil
	case numbered && e.GroupName(gid) != "":
		return 0, invalid("the group %d is named %s; use that name", gid, e.GroupName(gid))
	case len(e.Groups) >= maxGroups:
		return 0, invalid("%d groups have names already; give this one by its number", maxGroups)
	}
	err := e.checkFree(name)
	if err == nil && !numbered {
		gid, err = e.newID()
	}
	if err != nil {
		return 0, err
	}
	if e.Groups == nil {
		e.Groups = map[string]uint32{}
	}
	e.Groups[name] = gid
	return gid, e.reserve(gid)
}

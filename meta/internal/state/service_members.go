package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

func (t *txn) putMember(op *fs.PutMember) error {
	m := op.Member
	if len(m.ID) != 8 {
		return invalid("a member needs an ID of 8 digits, not %q", m.ID)
	}
	var old fs.Member
	if _, err := load(t.v, keyString(nil, tagMember, m.ID), old.Decode); err != nil {
		return err
	}
	if m.Epoch != old.Epoch+1 {
		return fs.Errorf("", fs.KindConflict, "", "member %s is at epoch %d, so %d cannot follow", m.ID, old.Epoch, m.Epoch)
	}
	t.noteTokenFolder(&m)
	t.set(keyString(t.key[:0], tagMember, m.ID), m.Append(t.buf[:0]))
	return nil
}

func (t *txn) dropMember(op *fs.DropMember) error {
	t.key = keyString(t.key[:0], tagMember, op.ID)
	if _, ok, err := t.v.Get(t.key); err != nil {
		return storage(err)
	} else if !ok {
		return fs.KindNotFound
	}
	t.remove(t.key)
	return nil
}

// Members returns the admitted machines and the unused join tokens, ordered by ID.
func Members(r kv.Reader) ([]fs.Member, error) {
	var list []fs.Member
	err := scan(r, []byte{tagMember}, tagEnd(tagMember), false, func(k, v []byte) (bool, error) {
		var m fs.Member
		err := parse(k, v, m.Decode)
		m.Secret = append([]byte(nil), m.Secret...)
		list = append(list, m)
		return true, err
	})
	return list, wrapErr("members", "", err)
}

package accesskey

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
)

// Since release 0.6.0, a suspended key is stored under an ID that no client can guess: its own,
// this mark, and a random text. No valid ID has a space.
const suspendedMark = " suspended "

// MarshalJSON returns the stored form of the keys.
func (l Keys) MarshalJSON() ([]byte, error) {
	stored := slices.Clone([]Key(l))
	for i := range stored {
		if k := &stored[i]; k.Suspended {
			k.ID += suspendedMark + rand.Text()
			k.Suspended = false
		}
	}
	return json.Marshal(stored)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (l *Keys) UnmarshalJSON(b []byte) error {
	if err := json.Unmarshal(b, (*[]Key)(l)); err != nil {
		return err
	}

	for i := range *l {
		k := &(*l)[i]
		k.ID, _, k.Suspended = strings.Cut(k.ID, suspendedMark)
	}
	return nil
}

// usable returns the key with an ID, or nil if there is none or it is suspended.
func (l Keys) usable(id string) *Key {
	if k := l.withID(id); k != nil && !k.Suspended {
		return k
	}
	return nil
}

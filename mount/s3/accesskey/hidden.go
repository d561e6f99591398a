package accesskey

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
)

// Releases 0.6.0 to 0.10.0 stored a suspended key under an ID that no client can guess: its own,
// this mark, and a random text. No valid ID has a space. The mark means nothing to this release,
// but stays for the nodes of 0.10.0.
const suspendedMark = " suspended "

// MarshalJSON returns the stored form of the keys.
func (l Keys) MarshalJSON() ([]byte, error) {
	stored := slices.Clone([]Key(l))
	for i := range stored {
		if k := &stored[i]; k.isHidden {
			k.ID += suspendedMark + rand.Text()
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
		k.ID, _, k.isHidden = strings.Cut(k.ID, suspendedMark)
	}
	return nil
}

package accesskey

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"github.com/wakefs/wakefs/fs"
)

// Parse reads a JSON array of keys whose IDs and secrets an operator has chosen. A key without a
// user ID acts as owner, and one without groups has the group with the number of its user.
func Parse(text []byte, owner fs.Cred) (Keys, error) {
	var given []struct {
		Key
		UID *uint32 `json:"uid"`
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	const example = `[{"name": "app", "access_key": "…", "secret_key": "…", "all_buckets": true}]`
	if err := d.Decode(&given); err != nil {
		if syntax, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			err = fmt.Errorf("unexpected %s before byte %d", syntax.Value, syntax.Offset)
		}
		return nil, fmt.Errorf("%w; need JSON such as %s", err, example)
	}
	if len(given) == 0 || d.More() {
		return nil, errors.New("need one list of keys, such as " + example)
	}
	var keys Keys
	for _, g := range given {
		as := owner
		if g.UID != nil {
			as = fs.Cred{UID: *g.UID, GID: *g.UID}
		} else if len(g.GIDs) > 0 {
			return nil, fmt.Errorf("the key %q has gids, so it needs a uid too", g.Name)
		}
		g.Key.UID = as.UID
		if len(g.GIDs) == 0 {
			g.GIDs = []uint32{as.GID}
		}
		k, err := adopt(g.Key)
		if err == nil {
			err = keys.Insert(k)
		}
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// adopt is like Generate, but keeps the ID and the secret.
func adopt(given Key) (Key, error) {
	validID, _ := regexp.MatchString(`^[\w.-]{3,128}$`, given.ID) // the patterns are valid
	validSecret, _ := regexp.MatchString(`^[!-~]{16,128}$`, given.Secret)
	if !validID || !validSecret {
		return Key{}, fmt.Errorf("the key %q needs an access_key of 3 to 128 letters, digits and . _ -, "+
			"and a secret_key of 16 to 128 ASCII characters without spaces", given.Name)
	}
	if !given.AllBuckets && len(given.Buckets) == 0 {
		return Key{}, fmt.Errorf("the key %q needs a bucket; give buckets, or all_buckets", given.Name)
	}
	k, err := Generate(given)
	k.ID, k.Secret = given.ID, given.Secret
	return k, err
}

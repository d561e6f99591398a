package wire

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// FetchOffsite has the node read a part of a stripe from the off-site copy. A mount has no key for
// that copy.
func (a *Admin) FetchOffsite(ctx context.Context, id fs.StripeID, off int, dst []byte) error {
	request := fs.AppendUint(nil, id)
	request = fs.AppendUint(request, uint(off))
	request = fs.AppendUint(request, uint(len(dst)))
	data, err := a.Call(ctx, Fetching, request)
	if fs.KindOf(err) == fs.KindPermission {
		return fs.KindNotFound // a token for one folder cannot read the copy
	}
	if err == nil && len(data) != len(dst) {
		return fs.Errorf("fetch", fs.KindCorrupt, "", "the node sent %d bytes instead of %d", len(data), len(dst))
	}
	copy(dst, data)
	return err
}

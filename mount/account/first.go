package account

import (
	"context"

	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// The settings of the first start apply once for a file system, however many nodes have them. So a
// restart brings back neither what has been removed, nor an old password.

// AddFirstAdministrator adds an administrator, unless it has done so before.
func (s *Store) AddFirstAdministrator(ctx context.Context, name string, p Password) error {
	return s.update(ctx, func(e *edit) error {
		if e.HadFirstAdministrator {
			return nil
		}
		e.HadFirstAdministrator = true
		u, err := e.add(name, nil, Settings{Role: Administrator})
		if err != nil {
			return err
		}
		u.Password = p
		return nil
	})
}

// AddFirstKeys adds the keys from accesskey.Parse, unless it has added some before.
func (s *Store) AddFirstKeys(ctx context.Context, first accesskey.Keys) error {
	return s.update(ctx, func(e *edit) error {
		if e.HadFirstKeys {
			return nil
		}
		e.HadFirstKeys = true
		return s.keys.Stage(ctx, e.tx, func(keys *accesskey.Keys) error {
			for _, k := range first {
				if err := keys.Insert(k); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

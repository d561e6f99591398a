package functions

import (
	"context"
	"errors"
	iofs "io/fs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// secretStore keeps the functions' secrets in the metadata, so that every leader has them. They are
// encrypted with the authority's key, which metadata backups do not contain. It implements
// egress.SecretStore.
type secretStore struct {
	o   *Options
	ctx context.Context
}

const (
	secretsNote = "secrets"
	secretsFile = "secrets.json" // plaintext file of the first release
	maxSecrets  = 64 << 20
)

// Load implements egress.SecretStore. It migrates a plaintext file into the metadata.
func (s secretStore) Load() ([]byte, error) {
	sealed, err := s.o.Meta.Note(s.ctx, secretsNote)
	if err != nil {
		return nil, err
	}
	if sealed != nil {
		b, err := s.o.Trust.Unseal(secretsNote, sealed)
		if fs.KindOf(err) == fs.KindCorrupt { // let functions without secrets run
			s.o.Log.Error("cannot decrypt the secrets of functions; functions that need one fail until it is set again",
				"err", err)
			return nil, nil
		}
		return b, err
	}
	b, err := disk.ReadFile(s.o.Dir, secretsFile, maxSecrets)
	if errors.Is(err, iofs.ErrNotExist) || fs.KindOf(err) == fs.KindNotFound {
		return nil, nil
	}
	if err == nil {
		err = s.Save(b)
	}
	if err == nil {
		err = s.o.Dir.Remove(secretsFile)
	}
	return b, err
}

// Save implements egress.SecretStore.
func (s secretStore) Save(b []byte) error {
	sealed, err := s.o.Trust.Seal(secretsNote, b)
	if err != nil {
		return err
	}
	old, err := s.o.Meta.Note(s.ctx, secretsNote)
	if err != nil {
		return err
	}
	_, err = s.o.Meta.Propose(s.ctx,
		&fs.Tx{Time: s.o.Clock(), Ops: []fs.Op{&fs.PutNote{Name: secretsNote, Value: sealed, Old: old}}}, fs.Committed)
	return err
}

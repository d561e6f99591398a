// Package hold keeps the list of the credentials that are held after a restore or recovery.
//
// Restored or recovered metadata lacks the latest changes, and cannot tell which of its credentials
// were removed since. So the first start holds them all, until an administrator resumes them. A
// credential that is made afterwards is not on the list, and works at once.
//
// The list is one note. Whatever accepts a credential calls List.Check. The note has only digests,
// and is not encrypted.
package hold

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/internal/sealed"
)

// ErrHeld refuses a credential that is held. Its text is for the credential's holder.
var ErrHeld = errors.New("this access is held since the file system was restored or recovered; " +
	"an administrator can run `wakefs resume`")

// An ID identifies a credential, and no later credential of the same name. IDs are stored.
type ID string

func digest(kind, identity string) ID {
	sum := sha256.Sum256([]byte(kind + " " + identity))
	return ID(hex.EncodeToString(sum[:12]))
}

// Token returns the ID of a token, or of the machine that the token has admitted.
func Token(member string) ID { return digest("token", member) }

// Key returns the ID of an access key.
func Key(accessKey string) ID { return digest("key", accessKey) }

// User returns the ID of the user whose tokens are signed with a secret.
func User(secret string) ID { return digest("user", secret) }

// Link returns the ID of an upload link.
func Link(id string) ID { return digest("link", id) }

// Bucket returns the ID of the public access to a bucket's folder.
func Bucket(folder fs.Ino) ID { return digest("bucket", fmt.Sprint(uint64(folder))) }

// A Set has the held credentials at one time. Callers must not modify it.
type Set map[ID]bool

// A List reads and changes the held credentials. It is safe for concurrent use.
type List struct{ note *sealed.Note[Set] }

// NewList returns the list of the file system that m belongs to.
func NewList(m fs.Meta) *List {
	return &List{sealed.New[Set](m, sealed.InClear{}, "held credentials")}
}

// Current returns the held credentials.
func (l *List) Current(ctx context.Context) (Set, error) {
	held, err := l.note.Current(ctx)
	if err != nil {
		return nil, err
	}
	return *held, nil
}

// Last returns the held credentials as they were read last, without waiting for the cluster.
func (l *List) Last() Set { return *l.note.Last() }

// Check returns ErrHeld if a credential is held. A resumption takes effect at once.
func (l *List) Check(ctx context.Context, id ID) error {
	held, err := l.note.Recent(ctx)
	if err == nil && (*held)[id] {
		held, err = l.note.Current(ctx)
	}
	if err == nil && (*held)[id] {
		return ErrHeld
	}
	return err
}

// Hold adds credentials to the list. Any other List that has been read learns of them up to a
// second late, so call Hold before serving.
func (l *List) Hold(ctx context.Context, ids []ID) error {
	if len(ids) == 0 {
		return nil
	}
	return l.update(ctx, func(held Set) {
		for _, id := range ids {
			held[id] = true
		}
	})
}

// Resume takes the credentials that choose selects off the list.
func (l *List) Resume(ctx context.Context, choose func(ID) bool) error {
	return l.update(ctx, func(held Set) {
		for id := range held {
			if choose(id) {
				delete(held, id)
			}
		}
	})
}

func (l *List) update(ctx context.Context, edit func(Set)) error {
	err := l.note.Update(ctx, func(held *Set, _ *fs.Tx) error {
		if *held == nil {
			*held = Set{}
		}
		edit(*held)
		return nil
	})
	if err != nil {
		return err
	}
	_, err = l.note.Current(ctx) // Update has cached the former value
	return err
}

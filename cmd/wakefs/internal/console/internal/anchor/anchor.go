// Package anchor reads and stores the anchors by which links hold their files and folders. Package
// fs says how the metadata keeps an anchor with its file.
package anchor

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

const idLength = 16

// An Anchor is that of an inode at one time.
type Anchor struct {
	fs.Anchor
	Ino fs.Ino

	stored []byte // nil if the inode has no anchor yet
}

// Of returns the anchor of an inode, or a new one that is not stored yet.
func Of(ctx context.Context, m fs.Meta, ino fs.Ino) (*Anchor, error) {
	stored, err := m.Note(ctx, fs.AnchorOfNote(ino))
	if err != nil {
		return nil, err
	}

	a := &Anchor{Ino: ino}
	if len(stored) == 0 {
		a.ID = fs.AnchorID(strings.ToLower(rand.Text()[:idLength]))
		return a, nil
	}
	a.stored = stored
	d := fs.Decoder{B: stored}
	a.Decode(&d)
	return a, d.Err
}

// Find returns the inode that has an anchor now. KindNotFound if the anchor has ended.
func Find(ctx context.Context, m fs.Meta, id fs.AnchorID) (fs.Ino, error) {
	if len(id) != idLength {
		return 0, fs.KindNotFound
	}
	stored, err := m.Note(ctx, fs.AnchoredNote(id))
	if err != nil {
		return 0, err
	}
	if len(stored) == 0 {
		return 0, fs.KindNotFound
	}

	d := fs.Decoder{B: stored}
	return fs.Ino(d.Uint()), d.Err
}

// Put adds to a Tx what stores the anchor. The Tx conflicts if the anchor has changed since it was
// read, or if the inode no longer has the name in dir.
func (a *Anchor) Put(tx *fs.Tx, dir fs.Ino, name string) {
	tx.Pre = append(tx.Pre, fs.Pre{Kind: fs.PreEntry, Ino: dir, Name: name, Child: a.Ino})
	tx.Ops = append(tx.Ops, &fs.PutNote{Name: fs.AnchorOfNote(a.Ino), Old: a.stored, Value: a.Append(nil)})
	if a.stored == nil {
		tx.Ops = append(tx.Ops, &fs.PutNote{Name: fs.AnchoredNote(a.ID), Value: fs.AppendUint(nil, a.Ino)})
	}
}

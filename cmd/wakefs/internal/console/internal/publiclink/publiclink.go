// Package publiclink keeps public links, with which strangers download one file.
//
// The links of a file are the data of its anchor, so they follow the file's renames and new
// versions, and are deleted with the file. A link's address has the anchor's ID and a secret, of
// which only a digest is stored.
//
// This package checks no rights. Each link has a token of its maker, which the console checks at
// each use, as it does the maker's right to read the file.
package publiclink

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/anchor"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/account"
)

// MaxPerFile is the most links of one file. Each takes about 250 bytes.
const MaxPerFile = 50

// A Link is a link as it is stored.
type Link struct {
	// Signature is the text of the maker's token, which has the link's ID and expiry.
	Signature string    `json:"signature"`
	Created   time.Time `json:"created"`
	Digest    string    `json:"digest"` // of the secret and the name in the address
	Dir       fs.Ino    `json:"dir"`    // in which the maker has found the file
	// Rewind is the value of rewindNote when the link was made.
	Rewind string `json:"rewind,omitempty"`
}

// rewindNote has a random text, which each restore or recovery replaces.
const rewindNote = "public links since"

// EndAll ends all links, after a restore or recovery. No administrator can know which of them the
// users had revoked in the meantime.
func EndAll(ctx context.Context, m fs.Meta) error {
	old, err := m.Note(ctx, rewindNote)
	if err != nil {
		return err
	}
	put := &fs.PutNote{Name: rewindNote, Old: old, Value: []byte(rand.Text())}
	_, err = m.Propose(ctx, &fs.Tx{Ops: []fs.Op{put}}, fs.Committed)
	return err
}

// Token returns the maker's token.
func (l *Link) Token() account.Token { return account.ParseToken(l.Signature) }

// A File is a file with the directory and the name by which a user has found it.
type File struct {
	Ino, Dir fs.Ino
	Name     string
}

// Links are the links of one file that have not expired or ended in EndAll, oldest first.
type Links struct {
	List   []Link
	anchor *anchor.Anchor
}

// Of returns the links of a file.
func Of(ctx context.Context, m fs.Meta, file fs.Ino) (*Links, error) {
	a, err := anchor.Of(ctx, m, file)
	if err != nil {
		return nil, err
	}

	ls := &Links{anchor: a}
	if len(a.Data) == 0 {
		return ls, nil
	}
	if err := json.Unmarshal(a.Data, &ls.List); err != nil {
		return nil, err
	}
	rewind, err := m.Note(ctx, rewindNote)
	if err != nil {
		return nil, err
	}
	ls.List = slices.DeleteFunc(ls.List, func(l Link) bool { return l.Token().Expired() || l.Rewind != string(rewind) })
	return ls, nil
}

// Subject returns what the tokens of the links are signed for. It is not a path.
func (ls *Links) Subject() string { return "anchor " + string(ls.anchor.ID) }

// Add adds a link, and returns the key that Find needs with the file's name. Store must follow.
func (ls *Links) Add(f File, maker account.Token) (key string, err error) {
	if len(ls.List) >= MaxPerFile {
		return "", fs.Errorf("", fs.KindInvalid, "",
			"this file has %d public links already; its owner can revoke some on its page", MaxPerFile)
	}

	secret := strings.ToLower(rand.Text())
	ls.List = append(ls.List, Link{
		Signature: maker.String(), Created: time.Now().UTC().Truncate(time.Second),
		Digest: digest(secret, f.Name), Dir: f.Dir,
	})
	return string(ls.anchor.ID) + "-" + secret, nil
}

// Store stores the list. KindConflict if the links or the file's name have changed since Of.
func (ls *Links) Store(ctx context.Context, m fs.Meta, f File) error {
	rewind, err := m.Note(ctx, rewindNote)
	if err != nil {
		return err
	}
	for i := range ls.List {
		ls.List[i].Rewind = string(rewind)
	}
	if ls.anchor.Data, err = json.Marshal(ls.List); err != nil {
		return err
	}
	tx := new(fs.Tx)
	ls.anchor.Put(tx, f.Dir, f.Name)
	_, err = m.Propose(ctx, tx, fs.Committed)
	return client.MarkUndecided(err)
}

func digest(secret, name string) string {
	sum := sha256.Sum256([]byte(secret + "/" + name))
	return hex.EncodeToString(sum[:16])
}

// A Target is a link with its file at one time.
type Target struct {
	Link
	Subject string // see Links.Subject
	File    fs.Ino
	Paths   []string // to try; the maker may reach only one of several hard links
}

// Find returns the link with a key and a name. Errors: KindNotFound if the link is over;
// KindConflict if its file has just been replaced.
func Find(ctx context.Context, m fs.Meta, key, name string) (*Target, error) {
	id, secret, _ := strings.Cut(key, "-")
	file, err := anchor.Find(ctx, m, fs.AnchorID(id))
	if err != nil {
		return nil, err
	}

	t, err := findIn(ctx, m, file, secret, name)
	if fs.KindOf(err) != fs.KindNotFound {
		return t, err
	}
	now, again := anchor.Find(ctx, m, fs.AnchorID(id))
	if again == nil && now != file {
		return nil, fs.KindConflict
	}
	return nil, err
}

func findIn(ctx context.Context, m fs.Meta, file fs.Ino, secret, name string) (*Target, error) {
	ls, err := Of(ctx, m, file)
	if err != nil {
		return nil, err
	}
	want := []byte(digest(secret, name))
	i := slices.IndexFunc(ls.List, func(l Link) bool { return subtle.ConstantTimeCompare([]byte(l.Digest), want) == 1 })
	if i < 0 {
		return nil, fs.KindNotFound
	}

	t := &Target{Link: ls.List[i], Subject: ls.Subject(), File: file}
	p, err := m.Path(ctx, file)
	if err != nil {
		return nil, err
	}
	t.Paths = []string{p}
	dir, err := m.Path(ctx, t.Dir)
	if fs.KindOf(err) == fs.KindNotFound {
		return t, nil
	}
	t.Paths = slices.Compact(append(t.Paths, path.Join(dir, name)))
	return t, err
}

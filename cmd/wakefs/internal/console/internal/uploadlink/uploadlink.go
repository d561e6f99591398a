// Package uploadlink keeps upload links, with which strangers add files below one folder.
//
// Each link is a note in the metadata, with its terms, the hash of its secret and what it has
// received. One more note lists the links. A file is published in one Tx with the change of its
// link's note, and that Tx conflicts if the note has changed or is gone. So the limits and a
// removal hold exactly, whichever nodes take the uploads.
//
// The files of a delivery are staged one by one (staging.go), and then appear in one Tx
// (delivery.go). Each of those Txs changes the link's note too.
//
// A link follows its folder, and ends when that is deleted (folder.go).
//
// A link is stored with a digest of its user's secret. It ends without a change of its note when
// she is removed or revokes all her links, and the next change of the list drops it.
package uploadlink

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
)

// Xattr is the extended attribute that has the ID of the link through which a file has come.
const Xattr = "user.wakefs.link"

// metaTimeout bounds a wait for the metadata. It outlasts an election, so that a long upload is not
// lost at its end.
const metaTimeout = time.Minute

// Config has the parts of a node that a Store uses.
type Config struct {
	Files *client.Client
	Users *account.Store
	Owner fs.Cred      // gets what administrators create
	Clock func() int64 // ns since the Unix epoch
	URL   string       // of the console; empty if the node has none
}

// A Store has the links of a file system. It is safe for concurrent use.
type Store struct {
	cfg Config

	mu      sync.Mutex
	traffic map[string]*traffic // by ID, for the links that have uploads on this node
}

// New returns a Store.
func New(cfg Config) *Store { return &Store{cfg: cfg, traffic: map[string]*traffic{}} }

// A record is a link as it is stored. Its State and URL are empty.
type record struct {
	admin.UploadLink
	// Anchor is that of the folder. Release 0.10.0 and earlier store none; see adopt.
	Anchor fs.AnchorID `json:"anchor,omitempty"`

	Secret  string `json:"secret"`            // its digest
	Account string `json:"account,omitempty"` // from accountDigest; empty if the link has no User
	GID     uint32 `json:"gid"`               // for a link without a User
	// Receipts are those of the last deliveries, and files with an idempotency key, oldest first.
	Receipts []string `json:"receipts,omitempty"`
	Staged   int64    `json:"staged,omitempty"` // the part of Bytes that waits in deliveries

	stored []byte // the note that it was read from
}

func noteOf(id string) string { return "upload link " + id }

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

// accountDigest differs for a later user of the same name, and after she has revoked all links.
func accountDigest(u *account.User) string {
	return digest(fmt.Sprint("upload links ", u.LinkEpoch, " ", u.Secret))
}

// read returns the present record of a link, or nil.
func (s *Store) read(ctx context.Context, id string) (*record, error) {
	stored, err := s.cfg.Files.Meta().Note(ctx, noteOf(id))
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	r := &record{stored: stored}
	return r, json.Unmarshal(stored, r)
}

// put returns the operation that stores the record, unless another has changed it since.
func (r *record) put() (*fs.PutNote, error) {
	value, err := json.Marshal(r)
	return &fs.PutNote{Name: noteOf(r.ID), Old: r.stored, Value: value}, err
}

func (r *record) drop() *fs.PutNote { return &fs.PutNote{Name: noteOf(r.ID), Old: r.stored} }

// userIn returns the link's user, or nil if it has none or has ended with her.
func (r *record) userIn(d *account.Directory) *account.User {
	if u := d.Named(r.User); u != nil && accountDigest(u) == r.Account {
		return u
	}
	return nil
}

// hasEnded reports whether the link's user, who is from userIn, is removed or has revoked it.
func (r *record) hasEnded(u *account.User) bool { return r.User != "" && u == nil }

// describe returns the link with its state. u is from userIn.
func (r *record) describe(u *account.User) admin.UploadLink {
	l := r.UploadLink
	switch {
	case !time.Now().Before(l.Expires):
		l.State = admin.LinkExpired
	case u != nil && (u.Suspended || u.Role == account.Viewer):
		l.State = admin.LinkPaused
	case l.Files >= l.MaxFiles || l.Bytes >= l.MaxBytes:
		l.State = admin.LinkFull
	default:
		l.State = admin.LinkOpen
	}
	return l
}

// filesAs returns the files as cred sees them. If that is root, owner gets what it creates.
func (s *Store) filesAs(cred, owner fs.Cred) *userfs.FS {
	return &userfs.FS{Files: s.cfg.Files, Clock: s.cfg.Clock, WithTimeout: withTimeout, Cred: cred, Owner: owner}
}

// filesOf returns the files with the rights of a link's user, which are those in the console.
func (s *Store) filesOf(r *record, u *account.User) *userfs.FS {
	switch {
	case u == nil:
		return s.filesAs(fs.Cred{UID: r.UID, GID: r.GID}, fs.Cred{})
	case u.Role == account.Administrator:
		return s.filesAs(fs.Cred{}, s.cfg.Owner)
	}
	return s.filesAs(u.Cred(), fs.Cred{})
}

func withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, metaTimeout)
}

package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"sync"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// FirstConfig names the files with the first administrator's password and the first access keys.
// Each is applied once for a file system, and is not read after that.
type FirstConfig struct {
	Admin             string // the administrator's name; empty for "admin"
	AdminPasswordFile string
	S3KeysFile        string // see accesskey.Parse
}

func (c *FirstConfig) validate() error {
	if c.Admin != "" && c.AdminPasswordFile == "" {
		return fs.BadConfig("--first-admin needs --first-admin-password-file")
	}
	return nil
}

// openUsers opens the users and the access keys.
func (n *Node) openUsers(ctx context.Context) error {
	n.s3.keys = accesskey.NewRing(n.session, n.trust)
	n.users = account.NewStore(n.session, n.trust, n.s3.keys)
	n.users.AvoidIDs(n.eachIDOfFiles)
	_, err := n.users.Holds().Current(ctx) // the console needs it without a quorum too
	return err
}

// addFirstUsers adds the first administrator and the first keys.
func (n *Node) addFirstUsers(ctx context.Context) error {
	cfg := &n.cfg.First
	if *cfg == (FirstConfig{}) {
		return nil
	}
	d, err := n.users.Current(ctx)
	if err != nil {
		return err
	}
	if cfg.AdminPasswordFile != "" && !d.HadFirstAdministrator {
		if err := n.addFirstAdministrator(ctx, cfg); err != nil {
			return err
		}
	}
	if cfg.S3KeysFile != "" && !d.HadFirstKeys {
		return n.addFirstKeys(ctx, cfg.S3KeysFile)
	}
	return nil
}

// followAccounts gives the tokens their users' rights. Machines are served before openUsers, so it
// has a store of its own, from the first refresh of the members on.
func (n *Node) followAccounts() {
	users := sync.OnceValue(func() *account.Store {
		return account.NewStore(n.session, n.trust, accesskey.NewRing(n.session, n.trust))
	})
	n.trust.FollowAccounts(func(ctx context.Context) (map[uint32]trust.Account, error) {
		d, err := users().Current(ctx)
		if err != nil {
			return nil, err
		}
		accounts := make(map[uint32]trust.Account, len(d.Users))
		for _, u := range d.Users {
			accounts[u.UID] = trust.Account{Cred: u.Cred(), ReadOnly: u.Role == account.Viewer, Suspended: u.Suspended}
		}
		return accounts, nil
	})
}

func (n *Node) handOverUploads(ctx context.Context, former fs.Cred) error {
	o := console.Options{Meta: n.session, Stripes: n.stripes, Users: n.users, Owner: n.user(), Clock: n.clock}
	return console.HandOverUploads(ctx, o, former)
}

// eachIDOfFiles is an account.IDSource. It reads this node's copy of the metadata, once that has
// caught up with the leader's.
func (n *Node) eachIDOfFiles(ctx context.Context, fn func(id uint32)) error {
	leader, err := n.session.Status(ctx)
	if err != nil {
		return err
	}
	return n.meta.EachID(ctx, leader.Applied, fn)
}

func (n *Node) addFirstAdministrator(ctx context.Context, cfg *FirstConfig) error {
	text, err := readSecretFile(cfg.AdminPasswordFile)
	if err == nil && bytes.ContainsAny(text, "\r\n\x00") {
		err = errors.New("need only the password, as one line of UTF-8")
	}
	if err == nil {
		err = account.CheckPassword(string(text))
	}
	if err != nil {
		return fs.BadConfig("--first-admin-password-file %s: %w", cfg.AdminPasswordFile, err)
	}
	name := cmp.Or(cfg.Admin, "admin")
	err = n.users.AddFirstAdministrator(ctx, name, account.HashPassword(string(text)))
	if fs.KindOf(err) == fs.KindInvalid {
		return fs.BadConfig("--first-admin %s: %w", name, err)
	}
	return err
}

func (n *Node) addFirstKeys(ctx context.Context, file string) error {
	keys, err := readKeys(file, n.user())
	if err != nil {
		return fs.BadConfig("--first-s3-keys-file %s: %w", file, err)
	}
	err = n.users.AddFirstKeys(ctx, keys)
	if kind := fs.KindOf(err); kind == fs.KindInvalid || kind == fs.KindExists {
		return fs.BadConfig("--first-s3-keys-file %s: %w", file, err)
	}
	return err
}

func readKeys(file string, owner fs.Cred) (accesskey.Keys, error) {
	text, err := readSecretFile(file)
	if err != nil {
		return nil, err
	}
	keys, err := accesskey.Parse(text, owner)
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		for _, bucket := range k.Buckets {
			if err := s3.CheckBucket(bucket); err != nil {
				return nil, err
			}
		}
	}
	return keys, nil
}

// readSecretFile returns the text of a file, without the byte order mark and the final line ends
// that editors add.
func readSecretFile(name string) ([]byte, error) {
	const limit = 1 << 20
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, limit+1))
	if len(text) > limit {
		return nil, errors.New("it has more than 1 MiB; check that it is the right file")
	}
	return bytes.TrimRight(bytes.TrimPrefix(text, []byte("\ufeff")), "\r\n"), err
}

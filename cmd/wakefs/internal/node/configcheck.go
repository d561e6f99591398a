package node

import (
	"errors"
	iofs "io/fs"
	"net"
	"os"
	"regexp"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/meta"
)

// checkAddress rejects a flag value that is not host:port.
func checkAddress(flag, addr, need string) error {
	if addr == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil || port == "" {
		return fs.BadConfig("--%s %s: need %s", flag, addr, need)
	}
	return nil
}

// secondPath matches the beginning of a further path within one value.
var secondPath = regexp.MustCompile(`[,\s]\.{0,2}/`)

// namesSeveralFolders reports whether a path reads like a list, and no folder has that whole name.
func namesSeveralFolders(p string) bool {
	if !secondPath.MatchString(p) {
		return false
	}
	_, err := os.Stat(p)
	return errors.Is(err, iofs.ErrNotExist)
}

// Check returns an error that would prevent a node from starting with these settings, as far as it
// can tell without starting one. It changes nothing, and skips files that belong to another user.
func (c *Config) Check() error {
	if err := c.Validate(); err != nil {
		return err
	}
	if _, err := os.ReadDir(c.Data); errors.Is(err, iofs.ErrPermission) {
		return nil
	}
	if st, err := os.Stat(c.Triggers); c.Triggers != "" && (err != nil || !st.IsDir()) {
		return fs.BadConfig("--triggers %s: no such folder", c.Triggers)
	}
	if _, err := loadCertificate("s3", c.S3.Cert, c.S3.CertKey, nil); err != nil && !errors.Is(err, iofs.ErrPermission) {
		return err
	}
	if _, err := loadCertificate("web", c.Web.Cert, c.Web.CertKey, nil); err != nil && !errors.Is(err, iofs.ErrPermission) {
		return err
	}
	n := &Node{cfg: *c}
	if err := n.findDisks(); err != nil {
		if fs.KindOf(err) == fs.KindAccess {
			return nil
		}
		return err
	}
	if n.layout.System != "" {
		return datadir.Assign(n.layout.System, func(string) bool { return true }, &n.layout, n.slots)
	}
	if c.Join == "" || n.layout.Joined() {
		return nil
	}
	if meta.Exists(datadir.MetaDir(c.Data)) {
		return nil // the cluster may already know this node
	}
	return c.checkToken()
}

// checkToken checks that the token is present and well formed.
func (c *Config) checkToken() error {
	if c.Token == "" {
		return fs.BadConfig("--join needs --token: run `wakefs token add --role node` on a running node and pass its output")
	}
	if err := trust.CheckToken(c.Token); err != nil {
		return fs.BadConfig("--token: %w", err)
	}
	return nil
}

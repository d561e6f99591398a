package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/nodefile"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// A contact is how a process that is not a node reaches a cluster.
type contact struct {
	named string          // the address or socket in the command
	local bool            // named is the socket of a node on this machine
	node  string          // the ID of that node
	id    *trust.Identity // nil if local is set
	dial  wire.Dialer
	addrs []string // named, and the other nodes as last known
}

// contact obtains this machine's credentials, with the token if it has none or they are revoked.
func (cfg *AttachConfig) contact(ctx context.Context) (*contact, error) {
	c := &contact{named: cfg.Addr, dial: wire.NetDialer(nil), addrs: []string{cfg.Addr}}
	if strings.ContainsRune(cfg.Addr, '/') {
		c.local, c.dial = true, localDialer(filepath.Dir(cfg.Addr))
		var others []string
		c.node, others = nodeIn(filepath.Dir(cfg.Addr))
		c.addrs = append(c.addrs, others...)
		return c, nil
	}
	if _, _, err := net.SplitHostPort(cfg.Addr); err != nil {
		return nil, fs.BadConfig("invalid address %s: expected a node's HOST:PORT or its data directory", cfg.Addr)
	}
	if cfg.State == "" {
		cfg.State = stateDir()
	}
	if cfg.Token == "" {
		id, err := trust.Known(ctx, cfg.State, cfg.Addr)
		return c.with(id), err
	}
	id, err := trust.Join(ctx, cfg.State, cfg.Addr, cfg.Token, wire.HostName())
	if err != nil || id.CameFrom(cfg.Token) || fs.KindOf(c.with(id).survey(ctx)) != fs.KindPermission {
		return c.with(id), err
	}
	id, err = trust.Rejoin(ctx, cfg.State, cfg.Addr, cfg.Token, wire.HostName())
	return c.with(id), err
}

// with returns a contact that uses id, which may be nil, and the addresses saved with it.
func (c *contact) with(id *trust.Identity) *contact {
	if id == nil {
		return c
	}
	saved, _ := id.Addresses()
	return &contact{named: c.named, id: id, dial: id.Dial, addrs: withFirst(c.named, saved)}
}

// throughNamed reports whether the disks of a node are reached at the named address.
func (c *contact) throughNamed(node string) bool {
	if c.id != nil {
		return node == c.id.NodeAt(c.named)
	}
	return c.node == "" || node == c.node
}

func withFirst(first string, others []string) []string {
	return append([]string{first}, slices.DeleteFunc(slices.Clone(others), func(a string) bool { return a == first })...)
}

func (c *contact) options() wire.ClientOptions {
	return wire.ClientOptions{Dial: c.dial, Ping: wire.RemotePing, MaxBackoff: wire.RedialBackoff}
}

// survey asks the cluster for the addresses of its nodes, and saves them.
func (c *contact) survey(ctx context.Context) error {
	service := wire.NewMetaClient(c.options(), c.addrs...)
	defer service.Close()
	s, err := service.OpenSession(ctx, "survey "+wire.HostName())
	if err != nil {
		return err
	}
	m, err := s.ClusterMap(ctx)
	if err = errors.Join(err, s.Close(ctx)); err != nil {
		return err
	}
	return c.id.SaveAddresses(c.named, nodeAddresses(&m))
}

// nodeAddresses returns the advertised addresses in a cluster map, sorted.
func nodeAddresses(m *fs.ClusterMap) []string {
	var addrs []string
	for i := range m.Servers {
		if s := &m.Servers[i]; !s.Lost && s.Addr != "" {
			addrs = append(addrs, s.Addr)
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

const (
	// surveyInterval is the age at which Ask renews the saved addresses.
	surveyInterval = time.Minute
	// askTimeout is how long Ask waits for one node before it tries the next.
	askTimeout = 3 * time.Second
)

// Ask returns a client for the admin calls that a mount may make. It reaches the node at cfg.Addr
// or, while that is unreachable, another node of its cluster. It fails for the same reasons as
// Attach.
func Ask(ctx context.Context, cfg AttachConfig) (*wire.Admin, error) {
	c, err := cfg.contact(ctx)
	if err != nil {
		return nil, err
	}
	o := c.options()
	if c.id == nil {
		return wire.NewAdmin(o, c.named), nil
	}
	if _, saved := c.id.Addresses(); time.Since(saved).Abs() > surveyInterval && c.survey(ctx) == nil {
		c = c.with(c.id) // after an error the old addresses stay, and the call reports the trouble
	}
	if len(c.addrs) > 1 {
		o.DialTimeout = time.Duration(len(c.addrs)) * askTimeout
		o.Dial = c.dialAny
	}
	return wire.NewAdmin(o, c.named), nil
}

// dialAny connects to the first node that responds. If none does, it returns the named one's error.
func (c *contact) dialAny(ctx context.Context, _ string) (_ net.Conn, first error) {
	for _, addr := range c.addrs {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		nc, err := c.dial(ctx, addr)
		cancel()
		if err == nil {
			return nc, nil
		}
		if first == nil {
			first = err
		}
	}
	return nil, first
}

// nodeIn returns the ID of the node in data, and the addresses of the other nodes. It returns
// nothing if it cannot read them; connecting to the node's socket then reports why.
func nodeIn(data string) (id string, others []string) {
	var l nodefile.Header
	if err := nodefile.Load(data, &l); err != nil {
		return "", nil
	}
	dir, err := disk.OpenDir(data)
	if err != nil {
		return "", nil
	}
	defer dir.Close()
	_, others, _ = trust.Addresses(dir, l.Node)
	return l.Node, others
}

// localDialer returns the dialer for a process on a node's own machine. It reaches that node
// through its socket, and other nodes, any of which may lead, with that node's identity. A user who
// can open the socket can also read the identity.
func localDialer(data string) wire.Dialer {
	own := sync.OnceValues(func() (*trust.Identity, error) {
		var l nodefile.Header
		if err := nodefile.Load(data, &l); err != nil {
			return nil, err
		}
		dir, err := disk.OpenDir(data)
		if err != nil {
			return nil, err
		}
		defer dir.Close()
		a, err := trust.Open(dir, l.Node, nil, time.Now)
		if err == nil {
			err = a.IssueCertificate(l.System)
		}
		if err != nil {
			return nil, err
		}
		return a.Identity(), nil
	})
	plain := wire.NetDialer(nil)
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if strings.ContainsRune(addr, '/') {
			return plain(ctx, addr)
		}
		id, err := own()
		if err != nil {
			return nil, err
		}
		return id.Dial(ctx, addr)
	}
}

// StateDir returns the directory of this machine's credentials: State, or else the user's default.
func (cfg AttachConfig) StateDir() string { return cmp.Or(cfg.State, stateDir()) }

// stateDir returns the current user's directory for persistent state.
func stateDir() string {
	if os.Geteuid() == 0 {
		return "/var/lib/wakefs"
	}
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "wakefs")
	}
	home, _ := os.UserHomeDir() // on error, relative to the working directory
	return filepath.Join(home, ".local/state/wakefs")
}

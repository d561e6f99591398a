package trust

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	iofs "io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/wire"
)

// An era ends when a node goes on alone: with its own metadata although most of those that vote are lost, or with a copy. What the others
// have is of the past from then on, even where they are a majority of what voted before. So nodes of different eras do not speak with each
// other, and who finds a later one than his own ends. The first era is the empty string; each further one has its number and a random part, since
// two nodes may go on from the same one.
type era string

func (e era) number() int {
	s, _, _ := strings.Cut(string(e), "-")
	n, _ := strconv.Atoi(s) // of the first: 0
	return n
}

// Renew begins a new era for the node whose data directory is dir, if it has others.
func Renew(dir disk.FS) error {
	s, err := readState(dir)
	if s == nil || err != nil {
		return err
	}
	if s.Removed { // it goes on with a new authority, as after the loss of its data directory
		return errors.Join(dir.Remove(file), dir.SyncDir("."))
	}
	s.Era = era(fmt.Sprintf("%d-%s", s.Era.number()+1, NewID()))
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return disk.WriteFile(dir, file, append(b, '\n'))
}

// readState reads the file of the authority; nil: there is none.
func readState(dir disk.FS) (*state, error) {
	b, err := disk.ReadFile(dir, file, maxState)
	if fs.KindOf(err) == fs.KindNotFound || errors.Is(err, iofs.ErrNotExist) {
		return nil, nil
	}
	s := &state{}
	if err == nil {
		err = json.Unmarshal(b, s)
	}
	return s, err
}

// Addresses returns where the node whose data directory is dir, and whose ID is self, was last, and where the others were.
func Addresses(dir disk.FS, self string) (own string, others []string, err error) {
	s, err := readState(dir)
	if s == nil || err != nil {
		return "", nil, err
	}
	for _, m := range s.Known {
		if m.ID == self {
			own = m.Addr
		} else if m.Addr != "" {
			others = append(others, m.Addr)
		}
	}
	return own, others, nil
}

// shown is what a node's certificate says.
type shown struct {
	authority [sha256.Size]byte
	chain     []*x509.Certificate
	node      string
	system    fs.SystemID // empty: of an earlier release
	era       era
}

func shownBy(s tls.ConnectionState) (o shown) {
	certs := s.PeerCertificates
	if len(certs) == 0 {
		return o
	}
	o.authority, o.chain, o.node, o.era = sha256.Sum256(certs[len(certs)-1].Raw), certs, certs[0].Subject.CommonName, eraOf(certs[0])
	if org := certs[0].Subject.Organization; len(org) == 1 {
		o.system = fs.SystemID(org[0])
	}
	return o
}

func eraOf(c *x509.Certificate) era {
	if u := c.Subject.OrganizationalUnit; len(u) == 1 {
		return era(u[0])
	}
	return ""
}

// look asks who is at an address, and says nothing itself.
func look(ctx context.Context, addr string) (o shown, err error) {
	nc, err := wire.NetDialer(&tls.Config{
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, // only to learn whom to look for; nothing is said
		VerifyConnection: func(s tls.ConnectionState) error { o = shownBy(s); return nil },
	})(ctx, addr)
	if err != nil {
		return o, fs.E("connect", fs.KindUnavailable, addr, err)
	}
	_ = nc.Close() // nothing was said
	return o, nil
}

// lookFor is how long a node may take to show who it is.
const lookFor = time.Second

// lookAt asks at several addresses at the same time, and returns the first where somebody is who is meant; empty: there is none.
func lookAt(ctx context.Context, addrs []string, meant func(*shown) bool) string {
	ctx, cancel := context.WithTimeout(ctx, lookFor)
	defer cancel()
	found := make(chan string, len(addrs))
	for _, addr := range addrs {
		go func() {
			o, err := look(ctx, addr)
			if err != nil || !meant(&o) {
				addr = ""
			}
			found <- addr
		}()
	}
	for range addrs {
		if addr := <-found; addr != "" {
			return addr
		}
	}
	return ""
}

// Past is Successor without saying whether the claim is verified.
func Past(ctx context.Context, dir disk.FS, system fs.SystemID, addrs []string) (string, error) {
	addr, _, err := Successor(ctx, dir, system, addrs)
	return addr, err
}

// Successor returns the address of a node, among addrs, that claims to have gone on without the
// metadata of the node whose data directory is dir; empty if none does.
//
// The claim is verified if that node has proved a later era with a certificate of this node's
// authority. A node that was restored without its trust.json has a new authority and can only name
// the file system. So can anybody who has connected to a node, since its certificate has that name.
func Successor(ctx context.Context, dir disk.FS, system fs.SystemID, addrs []string) (addr string, verified bool, err error) {
	s, err := readState(dir)
	if s == nil || err != nil {
		return "", false, err
	}
	own := &Identity{authority: sha256.Sum256(s.Cert)}
	claims := make(chan string, 1)
	go func() {
		claims <- lookAt(ctx, addrs, func(o *shown) bool {
			return o.authority != own.authority && o.system != "" && o.system == system
		})
	}()
	addr = lookAt(ctx, addrs, func(o *shown) bool {
		return o.era != s.Era && o.era.number() >= s.Era.number() && own.trusts(o.chain) == nil
	})
	if claim := <-claims; addr == "" {
		return claim, false, nil
	}
	return addr, true, nil
}

// SystemAt returns the file system of the node at an address, as that says; empty: it does not answer, or is of an earlier release.
func SystemAt(ctx context.Context, addr string) (system fs.SystemID) {
	lookAt(ctx, []string{addr}, func(o *shown) bool { system = o.system; return true })
	return system
}

// Runs returns the address of a node of a file system, among some, that runs; empty: none is known. One of an earlier release does not say of which it is.
func Runs(ctx context.Context, system fs.SystemID, addrs []string) string {
	return lookAt(ctx, addrs, func(o *shown) bool { return len(o.chain) == 2 && cmp.Or(o.system, system) == system })
}

// errEra is why nodes of different eras do not speak with each other.
var errEra = errors.New("one of the two nodes has metadata that was given up: the file system has gone on without it (wakefs recover, wakefs restore)")

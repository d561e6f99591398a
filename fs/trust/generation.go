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

// A generation is a fencing token for the whole metadata. A new one begins when a node continues
// alone, either with its own metadata after quorum was lost (recover) or from a copy (restore). The
// other nodes' metadata is stale from then on, even if they form a majority of the old voters. So
// nodes of different generations refuse each other's connections, and a node that finds a later
// generation shuts down.
//
// The first generation is the empty string. Later ones have a number and a random part, because two
// nodes may continue from the same generation. trust.json calls it "era".
type generation string

func (e generation) number() int {
	s, _, _ := strings.Cut(string(e), "-")
	n, _ := strconv.Atoi(s) // 0 for the first generation
	return n
}

// Generation returns a name for the generation that is the same on all of its nodes. It also covers
// a restore into a new data directory, which starts over with other keys.
func (a *Authority) Generation() string {
	sum := sha256.Sum256(append([]byte("generation "), a.Sessions...))
	return fmt.Sprintf("%x/%s", sum[:8], a.Era)
}

// NewGeneration starts a new generation for the node with the data directory dir, which fences all
// other nodes. It does nothing if dir has no trust.json.
func NewGeneration(dir disk.FS) error {
	s, err := readState(dir)
	if s == nil || err != nil {
		return err
	}
	if s.Removed { // continue with a new authority, as if the data directory had been lost
		return errors.Join(dir.Remove(file), dir.SyncDir("."))
	}
	s.Era = generation(fmt.Sprintf("%d-%s", s.Era.number()+1, NewID()))
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return disk.WriteFile(dir, file, append(b, '\n'))
}

// readState reads trust.json. It returns nil if the file does not exist.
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

// Addresses returns the last known addresses of the node with the ID self and of the other nodes,
// from the data directory dir.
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

// nodeCert is what a node's certificate claims.
type nodeCert struct {
	authority  [sha256.Size]byte
	chain      []*x509.Certificate
	node       string
	system     fs.SystemID // empty until the node knows it
	generation generation
}

func peerCert(s tls.ConnectionState) (o nodeCert) {
	certs := s.PeerCertificates
	if len(certs) == 0 {
		return o
	}
	o.authority, o.chain, o.node, o.generation = sha256.Sum256(certs[len(certs)-1].Raw), certs, certs[0].Subject.CommonName,
		generationOf(certs[0])
	if org := certs[0].Subject.Organization; len(org) == 1 {
		o.system = fs.SystemID(org[0])
	}
	return o
}

func generationOf(c *x509.Certificate) generation {
	if u := c.Subject.OrganizationalUnit; len(u) == 1 {
		return generation(u[0])
	}
	return ""
}

// probe fetches the certificate of the node at addr. It neither verifies it nor sends credentials.
func probe(ctx context.Context, addr string) (o nodeCert, err error) {
	nc, err := wire.NetDialer(&tls.Config{
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, // only reads the certificate
		VerifyConnection: func(s tls.ConnectionState) error { o = peerCert(s); return nil },
	})(ctx, addr)
	if err != nil {
		return o, fs.E("connect", fs.KindUnavailable, addr, err)
	}
	_ = nc.Close() // no data was sent
	return o, nil
}

// probeTimeout is how long a node may take to present its certificate.
const probeTimeout = time.Second

// probeAll probes addresses concurrently, and returns the first whose certificate satisfies match,
// or "".
func probeAll(ctx context.Context, addrs []string, match func(*nodeCert) bool) string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	found := make(chan string, len(addrs))
	for _, addr := range addrs {
		go func() {
			o, err := probe(ctx, addr)
			if err != nil || !match(&o) {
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

// Successor returns the address of a node among addrs that claims to supersede the metadata in the
// data directory dir, or "" if none does.
//
// The claim is verified if that node has proved a later generation with a certificate from this
// node's authority. A node that was restored without its trust.json has a new authority, and can
// only name the file system's ID. Any client can do that too, since every node's certificate
// contains the ID.
func Successor(
	ctx context.Context, dir disk.FS, system fs.SystemID, addrs []string,
) (addr string, verified bool, err error) {
	s, err := readState(dir)
	if s == nil || err != nil {
		return "", false, err
	}
	own := &Identity{authority: sha256.Sum256(s.Cert)}
	claims := make(chan string, 1)
	go func() {
		claims <- probeAll(ctx, addrs, func(o *nodeCert) bool {
			return o.authority != own.authority && o.system != "" && o.system == system
		})
	}()
	addr = probeAll(ctx, addrs, func(o *nodeCert) bool {
		return o.generation != s.Era && o.generation.number() >= s.Era.number() && own.trusts(o.chain) == nil
	})
	if claim := <-claims; addr == "" {
		return claim, false, nil
	}
	return addr, true, nil
}

// SystemAt returns the file system ID that the node at addr claims. It returns "" if the node does
// not respond or does not know it yet.
func SystemAt(ctx context.Context, addr string) (system fs.SystemID) {
	probeAll(ctx, []string{addr}, func(o *nodeCert) bool { system = o.system; return true })
	return system
}

// FindRunning returns the address of a running node of the file system among addrs, or "" if it
// finds none. A node that does not know its file system yet always matches.
func FindRunning(ctx context.Context, system fs.SystemID, addrs []string) string {
	return probeAll(ctx, addrs, func(o *nodeCert) bool { return len(o.chain) == 2 && cmp.Or(o.system, system) == system })
}

// errFenced is the error for a connection between nodes of different generations.
var errFenced = errors.New(
	"one of the two nodes is fenced: its metadata was superseded by `wakefs recover` or `wakefs restore`")

// Package trust authenticates and authorizes the machines that connect to a node, using mutual TLS.
//
// Each file system has a certificate authority, which its first node creates. Every node keeps the
// authority's key in its data directory. A join token admits one machine. It contains the
// authority's fingerprint, so that the new machine can verify the node before it sends anything
// secret, and a single-use secret that expires. A mount receives a certificate for a key that it
// generated itself, and uses that from then on (Identity). A node receives the authority's key.
// A token for mounts can also be reusable, or give fewer or more rights (Terms).
//
// The metadata holds the list of admitted members, and a certificate is valid only while its member
// is on that list. Certificates do not expire, because small machines often have a wrong clock. A
// revocation takes effect within a second.
//
// After a recovery or restore, generations fence off the nodes that still have the old metadata;
// see generation.go.
package trust

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// state is the content of trust.json.
type state struct {
	Version int    `json:"version"`
	Cert    []byte `json:"cert"` // the authority's certificate, DER
	Key     []byte `json:"key"`  // PKCS #8

	// Known is the last known list of nodes. It lets them authenticate each other before the
	// metadata is available.
	Known []fs.Member `json:"nodes,omitempty"`
	// Sessions is the key that signs session tokens. It is the same on all nodes.
	Sessions []byte `json:"sessions,omitempty"`

	// Era is the generation of this node's metadata; see generation.go.
	Era generation `json:"era,omitempty"`

	// Members is the member list from before the metadata held it. Use migrates it.
	Members []*Member `json:"members,omitempty"`

	// Removed marks a file without keys, see Wipe.
	Removed bool `json:"removed,omitempty"`
}

const (
	file         = "trust.json"
	stateVersion = 1
	maxState     = 8 << 20
)

// Authority is the file system's certificate authority. It admits and revokes members. Its methods
// may be called concurrently.
type Authority struct {
	dir  disk.FS
	now  func() time.Time
	node string // this node's ID

	state
	ca  *x509.Certificate
	key ed25519.PrivateKey
	own atomic.Pointer[tls.Certificate] // this node's certificate, as both client and server

	system   atomic.Pointer[fs.SystemID] // in that certificate
	expected atomic.Pointer[Expectation]

	list memberCache

	save  sync.Mutex // held while the file is written; guards Known and wiped
	wiped bool

	fenced chan string // see Past; capacity 1
}

// Open loads the authority from dir for the node with the given ID, or creates one if there is
// none. sessions becomes the session key unless one is stored.
func Open(dir disk.FS, node string, sessions []byte, now func() time.Time) (*Authority, error) {
	a := &Authority{dir: dir, now: now, node: node, fenced: make(chan string, 1)}
	s, err := readState(dir)
	if s != nil {
		a.state = *s
	} else if err == nil {
		err = a.generate()
	}
	if err == nil {
		err = a.load()
	}
	if len(a.Sessions) == 0 {
		a.Sessions = sessions
	}
	a.list.seed(a.Known)
	if err != nil {
		return nil, fs.Errorf("open", fs.KindOther, file, "%w", err)
	}
	return a, a.IssueCertificate("")
}

func (a *Authority) load() error {
	if a.Version != stateVersion {
		return fs.Errorf("", fs.KindOther, "", "unknown version %d; use the wakefs release that wrote this file", a.Version)
	}
	if a.Removed {
		return ErrWiped
	}
	var err error
	if a.ca, err = x509.ParseCertificate(a.Cert); err != nil {
		return err
	}
	key, err := x509.ParsePKCS8PrivateKey(a.Key)
	if err != nil {
		return err
	}
	var ok bool
	if a.key, ok = key.(ed25519.PrivateKey); !ok {
		return fs.Errorf("", fs.KindOther, "", "unsupported key type")
	}
	return nil
}

// generate creates a new authority in memory. It is first saved when a token is issued: until then
// no other machine depends on it, and a node can start on a full disk.
func (a *Authority) generate() error {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	t := template(pkix.Name{CommonName: "wakefs"})
	t.IsCA, t.BasicConstraintsValid, t.KeyUsage = true, true, x509.KeyUsageCertSign
	a.Version = stateVersion
	if a.Cert, err = x509.CreateCertificate(rand.Reader, t, t, key.Public(), key); err == nil {
		a.Key, err = x509.MarshalPKCS8PrivateKey(key)
	}
	return err
}

// template returns a certificate template that never expires.
func template(name pkix.Name) *x509.Certificate {
	serial := make([]byte, 16)
	_, _ = rand.Read(serial) // never fails
	return &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial), Subject: name,
		// RFC 5280: no expiration date
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}
}

// sign issues a certificate for a public key.
func (a *Authority) sign(name pkix.Name, public any, uses ...x509.ExtKeyUsage) ([]byte, error) {
	t := template(name)
	t.KeyUsage, t.ExtKeyUsage = x509.KeyUsageDigitalSignature, uses
	return x509.CreateCertificate(rand.Reader, t, a.ca, public, a.key)
}

// IssueCertificate issues this node a new certificate. That happens at every start, and again when
// the node learns its file system's ID.
func (a *Authority) IssueCertificate(system fs.SystemID) error {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	name := pkix.Name{CommonName: a.node}
	if system != "" {
		name.Organization = []string{string(system)}
	}
	if a.Era != "" {
		name.OrganizationalUnit = []string{string(a.Era)}
	}
	cert, err := a.sign(name, public, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
	a.system.Store(&system)
	a.own.Store(&tls.Certificate{Certificate: [][]byte{cert, a.Cert}, PrivateKey: key})
	return err
}

// Fenced reports that this node is fenced. The channel delivers the address of a node that has a
// later generation.
func (a *Authority) Fenced() <-chan string { return a.fenced }

// SessionKey returns the key that signs session tokens.
func (a *Authority) SessionKey() []byte { return a.Sessions }

// Identity returns the identity with which this node connects to others.
func (a *Authority) Identity() *Identity {
	return &Identity{authority: sha256.Sum256(a.Cert), cert: *a.own.Load(), node: a}
}

func (a *Authority) write() error {
	a.save.Lock()
	defer a.save.Unlock()
	return a.writeLocked()
}

// writeLocked makes the file current and durable. That needs no space if nothing has changed.
func (a *Authority) writeLocked() error {
	b, err := a.storedLocked()
	if err != nil {
		return err
	}
	b = append(b, '\n')
	if stored, err := disk.ReadFile(a.dir, file, maxState); err == nil && bytes.Equal(stored, b) {
		return a.dir.SyncDir(".") // the last write may have failed at this step
	}
	return disk.WriteFile(a.dir, file, b)
}

// Package trust decides who may speak to a node from another machine.
//
// A file system has an authority: a key that signs certificates, made with the first node. Each node has it in its data directory. A
// token, which a person carries over, lets one machine in: it names the authority, so that the newcomer knows whom it speaks to before
// it says anything secret, and has a secret that works once, for a time. A mount gets a certificate for a key that it made itself, and
// with that it comes again (Identity); a node gets the authority.
//
// The metadata has a list of all that were let in. A certificate is only worth what that list says of it: it has no end of its own,
// since small machines often do not know the date, and who is revoked is out within a second.
package trust

import (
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

// state is the file trust.json.
type state struct {
	Version int    `json:"version"`
	Cert    []byte `json:"cert"` // of the authority, DER
	Key     []byte `json:"key"`  // PKCS #8

	// Known is the nodes as they were last known: they let each other in before there is metadata to ask.
	Known []fs.Member `json:"nodes,omitempty"`
	// Sessions is the key that signs the tokens of sessions, the same on all nodes.
	Sessions []byte `json:"sessions,omitempty"`

	// Era is that of this node's metadata, see era.go.
	Era era `json:"era,omitempty"`

	// Members is who was let in before the metadata had that list.
	Members []*Member `json:"members,omitempty"`

	// Removed marks a file without keys, see Wipe.
	Removed bool `json:"removed,omitempty"`
}

const (
	file         = "trust.json"
	stateVersion = 1
	maxState     = 8 << 20
)

// Authority lets machines in. Its methods may be called concurrently.
type Authority struct {
	dir  disk.FS
	now  func() time.Time
	node string // this one's ID

	state
	ca  *x509.Certificate
	key ed25519.PrivateKey
	own atomic.Pointer[tls.Certificate] // what this node shows, to whom it calls and who calls it

	list roster

	save  sync.Mutex // held while the file is written; guards Known and wiped
	wiped bool

	past chan string // see Past; 1 deep
}

// Open returns the authority whose file is in dir, for the node of that ID. At the first time it is made, with a key for sessions.
func Open(dir disk.FS, node string, sessions []byte, now func() time.Time) (*Authority, error) {
	a := &Authority{dir: dir, now: now, node: node, past: make(chan string, 1)}
	s, err := readState(dir)
	if s != nil {
		a.state = *s
	} else if err == nil {
		err = a.found()
	}
	if err == nil {
		err = a.load()
	}
	if len(a.Sessions) == 0 {
		a.Sessions = sessions
	}
	a.list.remember(a.Known)
	if err != nil {
		return nil, fs.Errorf("open", fs.KindOther, file, "%w", err)
	}
	return a, a.Show("")
}

func (a *Authority) load() error {
	if a.Version != stateVersion {
		return fs.Errorf("", fs.KindOther, "", "version %d is not known here: run the wakefs that made it", a.Version)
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
		return fs.Errorf("", fs.KindOther, "", "the key is of an unknown kind")
	}
	return nil
}

// found makes a new authority. It is written down with its first token: until then nobody knows it, and a node on a full disk starts.
func (a *Authority) found() error {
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

// template is a certificate for all time.
func template(name pkix.Name) *x509.Certificate {
	serial := make([]byte, 16)
	_, _ = rand.Read(serial) // never fails
	return &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial), Subject: name,
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280: no end
	}
}

// sign makes a certificate for a public key.
func (a *Authority) sign(name pkix.Name, public any, uses ...x509.ExtKeyUsage) ([]byte, error) {
	t := template(name)
	t.KeyUsage, t.ExtKeyUsage = x509.KeyUsageDigitalSignature, uses
	return x509.CreateCertificate(rand.Reader, t, a.ca, public, a.key)
}

// Show makes what this node shows, anew at each start, and when it learns of which file system it is.
func (a *Authority) Show(system fs.SystemID) error {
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
	a.own.Store(&tls.Certificate{Certificate: [][]byte{cert, a.Cert}, PrivateKey: key})
	return err
}

// Past tells where a node was met that has gone on without this one's metadata.
func (a *Authority) Past() <-chan string { return a.past }

// SessionKey signs the tokens of sessions.
func (a *Authority) SessionKey() []byte { return a.Sessions }

// Identity is what this node shows to others.
func (a *Authority) Identity() *Identity {
	return &Identity{authority: sha256.Sum256(a.Cert), cert: *a.own.Load(), node: a}
}

func (a *Authority) write() error {
	a.save.Lock()
	defer a.save.Unlock()
	return a.writeLocked()
}

func (a *Authority) writeLocked() error {
	b, err := a.storedLocked()
	if err != nil {
		return err
	}
	return disk.WriteFile(a.dir, file, append(b, '\n'))
}

package trust

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/wire"
)

// Identity holds this machine's credentials for a file system, and the fingerprint by which it
// verifies that file system's nodes.
type Identity struct {
	authority [sha256.Size]byte // fingerprint of the authority's certificate
	cert      tls.Certificate   // this machine's certificate; empty before admission
	// the node that owns the identity; nil for a mount or before admission
	node *Authority
	path string // of the file that holds the identity; empty for a node

	met sync.Map // address → ID of the node last seen there
}

// NodeAt returns the ID of the node that the last attempt to connect found at addr, or "".
func (id *Identity) NodeAt(addr string) string {
	node, _ := id.met.Load(addr)
	s, _ := node.(string)
	return s
}

// parsedToken holds the parts of a token.
type parsedToken struct {
	authority [sha256.Size]byte
	member    string
	secret    []byte
}

// The lengths of a token's parts.
const (
	lenAuthority = (sha256.Size*8 + 5) / 6
	lenMember    = 8
	lenRest      = lenMember + secretSize*8/6
)

// parse parses a token. It tolerates the white space and quotes that come with pasting from a
// terminal, an email or a file.
func parse(token string) (p parsedToken, err error) {
	bad := func(format string, args ...any) (parsedToken, error) {
		return parsedToken{}, fs.Errorf("token", fs.KindInvalid, "",
			"invalid token: %s; copy the whole line that `wakefs token add` printed", fmt.Sprintf(format, args...))
	}
	token = strings.Trim(token, " \t\r\n\u00a0'\"`‘’“”")
	whole := len(tokenHead) + 1 + lenAuthority + 1 + lenRest
	parts := strings.Split(token, ".")
	odd := strings.IndexFunc(token, func(r rune) bool {
		return r != '.' && r != '-' && r != '_' && (r < '0' || r > '9') && (r < 'A' || r > 'Z') && (r < 'a' || r > 'z')
	})
	switch {
	case token == "":
		return bad("it is empty")
	case odd >= 0 && strings.ContainsAny(token[odd:odd+1], " \t\r\n"):
		return bad("it contains a space or line break after %q", token[max(0, odd-8):odd])
	case odd >= 0:
		r, _ := utf8.DecodeRuneInString(token[odd:])
		return bad("it contains the invalid character %q", r)
	case parts[0] != tokenHead && len(parts) == 3 && strings.HasPrefix(parts[0], "wakefs") && parts[0] != "wakefs":
		return bad("it begins with \"%s.\", but this release expects \"%s.\"", parts[0], tokenHead)
	case parts[0] != tokenHead && len(parts) > 1:
		return bad("the prefix \"%s.\" is missing", tokenHead)
	case parts[0] != tokenHead:
		return bad("a token begins with \"%s.\"", tokenHead)
	case len(token) < whole:
		return bad("%d of its %d characters are missing", whole-len(token), whole)
	case len(token) > whole:
		return bad("it has %d characters too many", len(token)-whole)
	case len(parts) != 3 || len(parts[1]) != lenAuthority:
		return bad("it is malformed")
	}
	sum, err := encoding.DecodeString(parts[1])
	if err != nil || len(sum) != sha256.Size {
		return bad("it is malformed")
	}
	p.authority, p.member = [sha256.Size]byte(sum), parts[2][:lenMember]
	if p.secret, err = encoding.DecodeString(parts[2][lenMember:]); err != nil {
		return bad("it is malformed")
	}
	return p, nil
}

// CheckToken returns an error if token is malformed.
func CheckToken(token string) error {
	_, err := parse(token)
	return err
}

// path returns the file in dir that holds the identity for an authority.
func path(dir string, authority [sha256.Size]byte) string {
	return filepath.Join(dir, hex.EncodeToString(authority[:8])+identityExt)
}

// Join redeems a token at the node at addr, saves the resulting identity in dir and returns it. If
// dir already has an identity for that file system, Join returns it and does not use the token,
// unless the identity came from another reusable token. So such a token can be replaced on all of
// its machines before it is revoked.
func Join(ctx context.Context, dir, addr, token, name string) (*Identity, error) {
	t, err := parse(token)
	if err != nil {
		return nil, err
	}
	id, err := load(path(dir, t.authority))
	if errors.Is(err, os.ErrNotExist) {
		return Rejoin(ctx, dir, addr, token, name)
	}
	if err != nil {
		return nil, err
	}
	if from := id.reusableToken(); from != "" && from != t.member {
		return Rejoin(ctx, dir, addr, token, name)
	}
	return id, nil
}

// CameFrom reports whether the identity was obtained with token, and has used it up.
func (id *Identity) CameFrom(token string) bool {
	t, err := parse(token)
	return err == nil && strings.TrimSuffix(id.subject().CommonName, folderMark) == t.member
}

// IDIn returns the ID of a token, or text itself if that is no token. The result has no secret,
// even if the token is damaged.
func IDIn(text string) string {
	t, err := parse(text)
	switch {
	case err == nil:
		return t.member
	case strings.Contains(text, tokenHead+"."):
		return tokenHead + ".…"
	}
	return text
}

// Ignores reports whether the identity comes from another token, so that Join has not used token.
func (id *Identity) Ignores(token string) bool {
	t, err := parse(token)
	return err == nil && !id.CameFrom(token) && id.reusableToken() != t.member
}

// Rejoin is like Join, but always uses the token, and replaces an identity that dir already has.
func Rejoin(ctx context.Context, dir, addr, token, name string) (*Identity, error) {
	t, err := parse(token)
	if err != nil {
		return nil, err
	}
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	pkix, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return nil, err
	}
	resp, err := t.redeem(ctx, addr, Request{Key: pkix, Name: name, Folders: true})
	if err != nil {
		return nil, err
	}
	id := &Identity{authority: t.authority, cert: tls.Certificate{Certificate: [][]byte{resp.Cert}, PrivateKey: key}}
	id.path = path(dir, t.authority)
	return id, id.save()
}

// redeem sends the token to the node at addr.
func (t *parsedToken) redeem(ctx context.Context, addr string, q Request) (Answer, error) {
	q.Member, q.Secret = t.member, t.secret
	return requestAdmission(ctx, t.authority, addr, q)
}

// requestAdmission sends q to the node at addr, which must belong to the authority with the given
// fingerprint.
func requestAdmission(ctx context.Context, authority [sha256.Size]byte, addr string, q Request) (resp Answer, err error) {
	b, err := json.Marshal(q)
	if err != nil {
		return resp, err
	}
	anonymous := &Identity{authority: authority}
	node := wire.NewAdmin(wire.ClientOptions{Dial: anonymous.Dial}, addr)
	defer node.Close()
	if b, err = node.Call(ctx, wire.Admission, b); errors.Is(err, errWrongAuthority) {
		return resp, fs.Errorf("token", fs.KindPermission, addr, "%w", errWrongAuthority)
	} else if err != nil {
		return resp, err
	}
	if err := json.Unmarshal(b, &resp); err != nil {
		return resp, fs.Errorf("token", fs.KindOther, addr, "cannot decode the node's response: %w", err)
	}
	return resp, nil
}

// JoinNode admits a new node with the data directory dir to the file system of the node at addr,
// and returns the new node's ID. It calls clear after the admission and before it writes
// trust.json.
func JoinNode(ctx context.Context, dir disk.FS, addr, token, name string, clear func() error) (id string, err error) {
	t, err := parse(token)
	if err != nil {
		return "", err
	}
	resp, err := t.redeem(ctx, addr, Request{Name: name, History: true, Format: knownFormat, Holds: true})
	if err == nil {
		err = clear()
	}
	if err != nil {
		return "", err
	}
	return t.member, disk.WriteFile(dir, file, append(resp.Authority, '\n'))
}

// The PEM block types of an identity file.
const (
	pemAuthority = "WAKEFS AUTHORITY" // SHA-256 of the authority's certificate
	pemCert      = "CERTIFICATE"
	pemKey       = "PRIVATE KEY"
)

func (id *Identity) save() error {
	key, err := x509.MarshalPKCS8PrivateKey(id.cert.PrivateKey)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	for _, block := range []*pem.Block{
		{Type: pemAuthority, Bytes: id.authority[:]}, {Type: pemCert, Bytes: id.cert.Certificate[0]},
		{Type: pemKey, Bytes: key},
	} {
		if err := pem.Encode(&b, block); err != nil {
			return err
		}
	}
	return replaceFile(id.path, b.Bytes())
}

// replaceFile atomically and durably writes a file that only its owner can read.
func replaceFile(name string, content []byte) error {
	dir, err := disk.MakeReal(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close() // it is only open for reading

	f, err := os.CreateTemp(dir.Dir(), ".new-")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	return dir.SyncDir(".")
}

func load(name string) (*Identity, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	id := &Identity{path: name}
	for {
		var block *pem.Block
		block, b = pem.Decode(b)
		if block == nil {
			break
		}
		switch block.Type {
		case pemAuthority:
			if len(block.Bytes) == len(id.authority) {
				id.authority = [sha256.Size]byte(block.Bytes)
			}
		case pemCert:
			id.cert.Certificate = append(id.cert.Certificate, block.Bytes)
		case pemKey:
			if id.cert.PrivateKey, err = x509.ParsePKCS8PrivateKey(block.Bytes); err != nil {
				return nil, fs.Errorf("identity", fs.KindOther, name, "%w; remove the file and join with a new token", err)
			}
		}
	}
	if len(id.cert.Certificate) != 1 || id.cert.PrivateKey == nil || id.authority == [sha256.Size]byte{} {
		return nil, fs.Errorf("identity", fs.KindOther, name,
			"the file is incomplete; remove it and join with a new token")
	}
	return id, nil
}

// Known returns this machine's saved identity for the file system of the node at addr. It returns
// KindPermission if the machine was never admitted there. While the node is unreachable, it
// returns the identity that was last used with that address.
func Known(ctx context.Context, dir, addr string) (*Identity, error) {
	last := findByAddress(dir, addr)
	if last != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, probeTimeout)
		defer cancel()
	}
	at, err := probe(ctx, addr)
	if err != nil && last != "" {
		return load(last)
	}
	if err != nil {
		return nil, err
	}
	id, err := load(path(dir, at.authority))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fs.Errorf("connect", fs.KindPermission, addr,
			"this machine has not been admitted yet; run `wakefs token add` on that node and pass its output as --token")
	}
	return id, err
}

// Dial is a wire.Dialer that connects only to nodes of the identity's file system.
func (id *Identity) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conf := &tls.Config{
		// verify pins the authority instead of checking host names and public CAs
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			err := id.verify(addr, s)
			if err == nil {
				id.met.Store(addr, s.PeerCertificates[0].Subject.CommonName)
			}
			return err
		},
	}
	if id.cert.PrivateKey != nil {
		conf.Certificates = []tls.Certificate{id.cert}
	}
	if id.node != nil {
		conf.NextProtos = id.node.expects()
	}
	nc, err := wire.NetDialer(conf)(ctx, addr)
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		id.met.Delete(addr)
	}
	return nc, err
}

// verify checks that the peer's certificate is from the right authority and, if id belongs to a
// node, of the same generation.
func (id *Identity) verify(addr string, s tls.ConnectionState) error {
	if err := id.trusts(s.PeerCertificates); err != nil || id.node == nil {
		return err
	}
	if of := generationOf(s.PeerCertificates[0]); of != id.node.Era {
		if of.number() > id.node.Era.number() {
			select {
			case id.node.fenced <- addr:
			default: // already reported
			}
		}
		return errFenced
	}
	return nil
}

var errWrongAuthority = errors.New(
	"the node at this address belongs to another file system than the token, or the connection is being intercepted")

func (id *Identity) trusts(certs []*x509.Certificate) error {
	if len(certs) != 2 || sha256.Sum256(certs[1].Raw) != id.authority {
		return errWrongAuthority
	}
	pool := x509.NewCertPool()
	pool.AddCert(certs[1])
	_, err := certs[0].Verify(x509.VerifyOptions{Roots: pool, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
	return err
}

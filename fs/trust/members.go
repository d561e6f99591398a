package trust

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// Member describes an admitted machine, or a token that can admit one.
type Member struct {
	ID      string    `json:"id"`
	Role    string    `json:"role"` // mount or node
	Created time.Time `json:"created,omitzero"`
	// applies to the token; an admission does not expire
	Expires time.Time `json:"expires,omitzero"`
	Secret  []byte    `json:"secret,omitempty"` // SHA-256 of the token's secret; empty once used
	// the name that the machine gave; empty until it joins
	Name   string    `json:"name,omitempty"`
	Joined time.Time `json:"joined,omitzero"`
	Addr   string    `json:"addr,omitempty"` // a node's advertised address
	Terms
	Token string `json:"token,omitempty"` // the ID of the reusable token that admitted the machine
	UID   uint32 `json:"uid,omitempty"`   // the first number of User
	// Suspended says that the account with that UID is suspended, so that the token does not work.
	Suspended bool `json:"suspended,omitempty"`
}

var roleNames = [...]string{fs.MountMember: "mount", fs.NodeMember: "node"}

// RoleOf returns the role with the given name.
func RoleOf(name string) (fs.MemberRole, bool) {
	for role, n := range roleNames {
		if n == name {
			return fs.MemberRole(role), true
		}
	}
	return 0, false
}

func describe(m *fs.Member) Member {
	at := func(ns int64) time.Time {
		if ns == 0 {
			return time.Time{}
		}
		return time.Unix(0, ns).UTC()
	}
	return Member{
		ID: m.ID, Role: roleNames[min(int(m.Role), len(roleNames)-1)], Created: at(m.Created), Expires: at(m.Expires),
		Name: m.Name, Joined: at(m.Joined), Addr: m.Addr,
		Terms: Terms{Reusable: m.Reusable, ReadOnly: m.ReadOnly, Quotas: m.Quotas, User: userOf(m)}, Token: m.Token, UID: m.User.UID,
	}
}

// memberCache is this node's copy of the member list.
type memberCache struct {
	byID      atomic.Pointer[map[string]fs.Member]
	refreshMu sync.Mutex
	meta      fs.Meta   // nil until the metadata is available; guarded by refreshMu
	refreshed time.Time // guarded by refreshMu

	accounts     atomic.Pointer[map[uint32]Account]                // by user ID; see users.go
	readAccounts func(context.Context) (map[uint32]Account, error) // may be nil; guarded by refreshMu

	holds     atomic.Pointer[Holds]                             // see held.go
	readHolds func(context.Context, []fs.Member) (Holds, error) // may be nil; guarded by refreshMu
}

// Lookups of unknown members are rate-limited and time out, so that an unauthorized peer cannot
// overload the metadata service.
const (
	minRefreshInterval = 100 * time.Millisecond
	refreshTimeout     = 2 * time.Second
)

// refresh reloads the list from the metadata.
func (r *memberCache) refresh(ctx context.Context) error {
	r.refreshMu.Lock()
	defer r.refreshMu.Unlock()
	return r.refreshLocked(ctx)
}

func (r *memberCache) refreshLocked(ctx context.Context) error {
	if r.meta == nil {
		return fs.Errorf("members", fs.KindUnavailable, "", "the node is starting")
	}
	r.refreshed = time.Now()
	list, err := r.meta.Members(ctx)
	if err != nil {
		return err
	}
	if err := r.refreshAccountsLocked(ctx, list); err != nil {
		return err
	}
	if err := r.refreshHoldsLocked(ctx, list); err != nil {
		return err
	}
	byID := make(map[string]fs.Member, len(list))
	for _, m := range list {
		byID[m.ID] = m
	}
	r.byID.Store(&byID)
	return nil
}

// seed fills the cache with the known nodes, before the metadata is available.
func (r *memberCache) seed(nodes []fs.Member) {
	byID := make(map[string]fs.Member, len(nodes))
	for _, m := range nodes {
		byID[m.ID] = m
	}
	r.byID.Store(&byID)
}

// find looks up a member, and reports whether it has joined. On a miss it refreshes the cache,
// since the member may have just joined through another node. An error means that the list is
// unavailable.
func (r *memberCache) find(id string) (m fs.Member, joined bool, err error) {
	known := func() bool {
		m = (*r.byID.Load())[id]
		return m.Joined != 0
	}
	if known() {
		return m, true, nil
	}
	r.refreshMu.Lock()
	defer r.refreshMu.Unlock()
	if !known() { // another goroutine may have just refreshed
		time.Sleep(minRefreshInterval - time.Since(r.refreshed))
		ctx, cancel := context.WithTimeout(context.Background(), refreshTimeout)
		defer cancel()
		if err := r.refreshLocked(ctx); err != nil {
			return m, false, err
		}
	}
	joined = known()
	return m, joined, nil
}

// Use sets the metadata that holds the member list, and migrates the members in trust.json to it.
// Call it before any method that reads or changes the list.
func (a *Authority) Use(ctx context.Context, meta fs.Meta) error {
	a.list.refreshMu.Lock()
	a.list.meta = meta
	a.list.refreshMu.Unlock()
	for _, m := range a.Members {
		ns := func(t time.Time) int64 {
			if t.IsZero() {
				return 0
			}
			return t.UnixNano()
		}
		err := a.put(ctx, &fs.Member{
			ID: m.ID, Name: m.Name, Created: ns(m.Created), Expires: ns(m.Expires), Joined: ns(m.Joined), Secret: m.Secret,
		})
		// a conflict means that an earlier attempt migrated it
		if err != nil && fs.KindOf(err) != fs.KindConflict {
			return err
		}
	}
	if len(a.Members) > 0 {
		a.Members = nil
		if err := a.write(); err != nil {
			return err
		}
	}
	return a.Refresh(ctx)
}

// registry returns the metadata that holds the member list.
func (a *Authority) registry() fs.Meta {
	a.list.refreshMu.Lock()
	defer a.list.refreshMu.Unlock()
	return a.list.meta
}

// Refresh refreshes the cached member list, which makes revocations take effect. Call it about once
// a second.
func (a *Authority) Refresh(ctx context.Context) error {
	if err := a.list.refresh(ctx); err != nil {
		return err
	}
	nodes := a.Nodes()
	a.save.Lock()
	defer a.save.Unlock()
	if len(nodes) < 2 && len(a.Known) < 2 ||
		slices.EqualFunc(nodes, a.Known, func(x, y fs.Member) bool { return x.ID == y.ID && x.Epoch == y.Epoch }) {
		return nil
	}
	a.Known = nodes
	return a.writeLocked()
}

// Nodes returns the last known nodes of the file system, sorted by ID.
func (a *Authority) Nodes() []fs.Member {
	var nodes []fs.Member
	for _, m := range *a.list.byID.Load() {
		if m.Role == fs.NodeMember && m.Joined != 0 {
			m.Secret = nil
			nodes = append(nodes, m)
		}
	}
	slices.SortFunc(nodes, func(x, y fs.Member) int { return strings.Compare(x.ID, y.ID) })
	return nodes
}

// put stores a modified record. It returns KindConflict if the record has changed since it was
// read.
func (a *Authority) put(ctx context.Context, m *fs.Member) error {
	m.Epoch++
	_, err := a.registry().Propose(ctx, &fs.Tx{Time: a.now().UnixNano(), Ops: []fs.Op{&fs.PutMember{Member: *m}}},
		fs.Committed)
	return err
}

// Enroll adds this node to the member list, or updates its record.
func (a *Authority) Enroll(ctx context.Context, name, addr, meta string) error {
	for {
		if err := a.Refresh(ctx); err != nil {
			return err
		}
		m, known := (*a.list.byID.Load())[a.node]
		if known && m.Name == name && m.Addr == addr && m.Meta == meta {
			return nil
		}
		m.ID, m.Role, m.Name, m.Addr, m.Meta = a.node, fs.NodeMember, name, addr, meta
		if m.Joined == 0 {
			m.Joined = a.now().UnixNano()
		}
		if err := a.put(ctx, &m); fs.KindOf(err) != fs.KindConflict {
			return err
		}
	}
}

// Succeed takes over the raft server ID meta from other members, whose records predate a restore of
// the metadata. A member with disks stays on the list, since its disks may return or be given up. A
// member without disks is this node's former identity, and is revoked.
func (a *Authority) Succeed(ctx context.Context, meta string, hasDisks func(id string) bool) error {
	for id, m := range *a.list.byID.Load() {
		if id == a.node || m.Role != fs.NodeMember || m.Meta != meta {
			continue
		}
		var err error
		if hasDisks(id) {
			m.Meta = ""
			err = a.put(ctx, &m)
		} else {
			err = a.Revoke(ctx, id)
		}
		if k := fs.KindOf(err); err != nil && k != fs.KindNotFound && k != fs.KindConflict {
			return err
		}
	}
	return nil
}

// Leave marks a node as being removed, and returns its raft server ID, or "" if it has none.
func (a *Authority) Leave(ctx context.Context, id string) (meta string, err error) {
	return a.change(ctx, id, func(m *fs.Member) { m.Leaving = true })
}

// SetFar marks a node as remote, which excludes it from the metadata service, or clears the mark.
func (a *Authority) SetFar(ctx context.Context, id string, far bool) error {
	_, err := a.change(ctx, id, func(m *fs.Member) { m.Far = far })
	return err
}

// change applies f to a listed node's record, retrying on conflict, and returns the node's raft
// server ID.
func (a *Authority) change(ctx context.Context, id string, f func(*fs.Member)) (meta string, err error) {
	for {
		if err := a.Refresh(ctx); err != nil {
			return "", err
		}
		m, known := (*a.list.byID.Load())[id]
		leaving, far := m.Leaving, m.Far
		f(&m)
		if !known || m.Leaving == leaving && m.Far == far {
			return m.Meta, nil
		}
		if err := a.put(ctx, &m); fs.KindOf(err) != fs.KindConflict {
			return m.Meta, err
		}
	}
}

// A token has three parts, separated by dots: tokenHead, the SHA-256 of the authority's
// certificate, and the member's ID followed by its secret.
const (
	tokenHead  = "wakefs1"
	secretSize = 24 // bytes
)

var encoding = base64.RawURLEncoding

const maxMembers = 10000

var errTooManyMembers = fs.Errorf("token", fs.KindTooBig, "",
	"%d machines are already admitted; revoke those that are no longer used", maxMembers)

// Token issues a single-use token that admits one machine until it expires.
func (a *Authority) Token(ctx context.Context, role fs.MemberRole, life time.Duration) (string, Member, error) {
	return a.TokenWith(ctx, role, life, Terms{})
}

// TokenWith is like Token, with terms. If there are any, the caller must have checked that the
// metadata has format 5. A reusable token whose life is 0 never expires.
func (a *Authority) TokenWith(ctx context.Context, role fs.MemberRole, life time.Duration, t Terms) (string, Member, error) {
	if t.Folder != "" {
		return "", Member{}, fs.Errorf("token", fs.KindInvalid, t.Folder, "a token for one folder needs TokenForFolder")
	}
	return a.issueToken(ctx, fs.Member{Role: role}, life, t)
}

// issueToken completes and stores the record of a new token.
func (a *Authority) issueToken(ctx context.Context, m fs.Member, life time.Duration, t Terms) (string, Member, error) {
	if err := t.Check(m.Role); err != nil {
		return "", Member{}, fs.E("token", fs.KindInvalid, "", err)
	}
	secret := make([]byte, secretSize)
	_, _ = rand.Read(secret) // never fails
	m.ID, m.Secret = NewID(), hashOf(&m, secret)
	m.Created, m.Expires = a.now().UnixNano(), a.now().Add(life).UnixNano()
	m.Reusable, m.ReadOnly, m.Quotas = t.Reusable, t.ReadOnly, t.Quotas
	if t.Reusable && life == 0 {
		m.Expires = 0
	}
	if err := a.write(); err != nil { // the token depends on the authority, so that must be durable
		return "", Member{}, err
	}
	list, err := a.registry().Members(ctx)
	if err != nil {
		return "", Member{}, err
	}
	for i := range list {
		// A reusable token stays, because its machines would be revoked with it.
		unused := list[i].Joined == 0 && !list[i].Reusable
		if unused && a.now().UnixNano() > list[i].Expires+int64(expiredRetention) {
			if err := a.Revoke(ctx, list[i].ID); err != nil && fs.KindOf(err) != fs.KindNotFound {
				return "", Member{}, err
			}
		}
	}
	if len(list) >= maxMembers {
		return "", Member{}, errTooManyMembers
	}
	if err := a.put(ctx, &m); err != nil {
		return "", Member{}, err
	}
	of := sha256.Sum256(a.Cert)
	return strings.Join([]string{tokenHead, encoding.EncodeToString(of[:]), m.ID + encoding.EncodeToString(secret)},
		"."), describe(&m), nil
}

// NewID returns a random member ID.
func NewID() string {
	id := make([]byte, 4)
	_, _ = rand.Read(id) // never fails
	return hex.EncodeToString(id)
}

// maxClockLag is how far a node's clock may be behind that of a token's issuer. It allows for a
// wrong time zone, but not for a machine that has booted without a clock.
const maxClockLag = 24 * time.Hour

// expiredRetention is how long an unused token stays listed after it has expired.
const expiredRetention = 7 * 24 * time.Hour

// List returns the admitted machines and the unused tokens.
func (a *Authority) List(ctx context.Context) ([]Member, error) {
	list, err := a.registry().Members(ctx)
	out := make([]Member, 0, len(list))
	for i := 0; i < len(list) && err == nil; i++ {
		rights := a.list.rightsOf(&list[i])
		list[i].User, list[i].ReadOnly = rights.Cred, rights.ReadOnly
		m := describe(&list[i])
		m.Suspended = rights.Suspended
		m.Folder, err = a.folderOf(ctx, &list[i])
		if list[i].Created != 0 { // the first node had no token
			out = append(out, m)
		}
	}
	return out, err
}

// Request is a request for admission.
type Request struct {
	Member string `json:"member"` // the ID in the token
	Secret []byte `json:"secret"`
	Key    []byte `json:"key,omitempty"` // a mount's public key, PKIX
	Name   string `json:"name"`          // the machine's display name
	// History is always set for a node. Only a node of release 0.10.0 reads it.
	History bool `json:"history,omitempty"`
	// Format is the newest metadata format that a joining node knows, or 0 if that is 4 or less.
	Format int `json:"format,omitempty"`
	// Folders is set by every mount since release 0.6.0.
	Folders bool `json:"folders,omitempty"`
	// Holds is set by every node that refuses held credentials. Release 0.10.0 does not.
	Holds bool `json:"holds,omitempty"`
	// AskRemoved only asks whether the node Member was removed. It needs no secret.
	AskRemoved bool `json:"ask_removed,omitempty"`
}

// Answer is the response to a Request.
type Answer struct {
	Cert      []byte `json:"cert,omitempty"`      // for a mount: the certificate for its key
	Authority []byte `json:"authority,omitempty"` // for a node: its trust.json
	Removed   bool   `json:"removed,omitempty"`   // for Request.AskRemoved
}

// Admit handles a request for admission. It returns KindPermission if the token is wrong, used,
// revoked or expired.
func (a *Authority) Admit(ctx context.Context, q Request) (Answer, error) {
	if q.AskRemoved {
		return a.answerRemoval(ctx, q.Member)
	}
	for {
		resp, err := a.admit(ctx, q)
		if fs.KindOf(err) != fs.KindConflict {
			return resp, err
		}
	}
}

// admit is one attempt of Admit. It returns KindConflict if a reusable token was used or revoked
// meanwhile.
func (a *Authority) admit(ctx context.Context, q Request) (Answer, error) {
	refuse := func(format string, args ...any) (Answer, error) {
		return Answer{}, fs.Errorf("token", fs.KindPermission, "",
			format+"; run `wakefs token add` on the node to get a new one", args...)
	}
	const unknown = "this token is not known: it was revoked, or the metadata was restored from before it was issued"
	if err := a.Refresh(ctx); err != nil {
		return Answer{}, err
	}
	m, known := (*a.list.byID.Load())[q.Member]
	switch {
	case !known:
		return refuse(unknown)
	case m.Joined != 0:
		return refuse("this token was already used by %s", m.Name)
	case subtle.ConstantTimeCompare(hashOf(&m, q.Secret), m.Secret) != 1:
		return refuse(unknown)
	case m.Expires != 0 && a.now().UnixNano() > m.Expires:
		return refuse("this token expired at %s", time.Unix(0, m.Expires).UTC().Format(time.RFC3339))
	case m.Expires != 0 && a.now().UnixNano() < m.Created-int64(maxClockLag):
		return Answer{}, fs.Errorf("token", fs.KindPermission, "",
			"the node's clock shows %s, long before this token was issued, so it cannot tell whether the token has "+
				"expired; set that clock, or use another node", a.now().UTC().Format(time.RFC3339))
	case m.Role == fs.MountMember && len(q.Key) == 0:
		return refuse("this token is for a mount, not for a node (which needs --role node)")
	case m.Role == fs.NodeMember && len(q.Key) > 0:
		return refuse("this token is for a node, not for a mount")
	case a.list.lastHolds().Members[m.ID]:
		return Answer{}, fs.Errorf("token", fs.KindPermission, "",
			"this token is held since the file system was restored or recovered; an administrator can run `wakefs resume`")
	case m.Role == fs.NodeMember && !q.Holds && a.list.lastHolds().Any:
		return Answer{}, errIgnoresHolds
	case a.list.rightsOf(&m).Suspended:
		return Answer{}, fs.Errorf("token", fs.KindPermission, "",
			"this token's user is suspended; an administrator can run `wakefs user resume`")
	case m.Role == fs.MountMember && !q.Folders:
		return Answer{}, errEarlierRelease
	}
	if m.Role == fs.NodeMember {
		if err := checkFormat(&q); err != nil {
			return Answer{}, err
		}
	}
	if m.Reusable {
		return a.admitAnother(ctx, m, q)
	}
	resp, err := a.issueCredentials(&m, q.Key)
	if err != nil {
		return Answer{}, err
	}
	m.Name, m.Joined, m.Secret = printable(q.Name), a.now().UnixNano(), nil
	if err := a.put(ctx, &m); fs.KindOf(err) == fs.KindConflict {
		return refuse("another machine has just used this token")
	} else if err != nil {
		return Answer{}, err
	}
	return resp, a.Refresh(ctx)
}

// issueCredentials returns the credentials for a new member.
func (a *Authority) issueCredentials(m *fs.Member, mountKey []byte) (resp Answer, err error) {
	if m.Role == fs.NodeMember {
		resp.Authority, err = json.Marshal(state{
			Version: stateVersion, Cert: a.Cert, Key: a.Key, Sessions: a.Sessions, Known: a.Nodes(), Era: a.Era,
		})
		return resp, err
	}
	public, err := x509.ParsePKIXPublicKey(mountKey)
	if _, ok := public.(ed25519.PublicKey); err != nil || !ok {
		return resp, fs.Errorf("token", fs.KindInvalid, "", "invalid public key")
	}
	resp.Cert, err = a.sign(mountSubject(m), public, x509.ExtKeyUsageClientAuth)
	return resp, err
}

// printable truncates and sanitizes the name that a machine gave.
func printable(s string) string {
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f || r == 0xfffd {
			return '?'
		}
		return r
	}, s[:min(len(s), 64)])
	if s == "" {
		return "a machine without a name"
	}
	return s
}

// role returns the role of the member whose certificate has the given ID and generation.
func (a *Authority) role(id string, of generation) wire.Role {
	id, confined := strings.CutSuffix(id, folderMark)
	m, ok, err := a.list.find(id)
	switch rights := a.list.rightsOf(&m); {
	case err != nil:
		return wire.Unsure
	case !ok || confined != (m.Folder != 0):
		return wire.Revoked
	case a.list.lastHolds().Members[id]:
		return wire.Held
	case rights.Suspended:
		return wire.Suspended
	case confined && rights.ReadOnly:
		return wire.ReadOnlyFolderMount
	case confined:
		return wire.FolderMount
	case m.Role == fs.NodeMember && of != a.Era:
		return wire.Revoked // fenced; it finds that out when it checks this node's certificate
	case m.Role == fs.NodeMember:
		return wire.Owner
	case m.ReadOnly:
		return wire.ReadOnlyMount
	case m.Quotas:
		return wire.QuotaMount
	}
	return wire.Mount
}

package trust

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// folderMark follows the hash of the secret of a token for one folder, and the ID in its machine's
// certificate. Both are refused if the record has no folder, which release 0.5.0 may have dropped.
const folderMark = ".folder"

// markOf returns folderMark, or "" if the member has no folder.
func markOf(m *fs.Member) string {
	if m.Folder == 0 {
		return ""
	}
	return folderMark
}

// hashOf returns the value of m.Secret for a secret.
func hashOf(m *fs.Member, secret []byte) []byte {
	sum := sha256.Sum256(secret)
	return append(sum[:], markOf(m)...)
}

// TokenForFolder is like TokenWith, for machines that are confined to a folder and a user.
func (a *Authority) TokenForFolder(
	ctx context.Context, life time.Duration, t Terms, folder fs.Ino, user fs.Cred,
) (string, Member, error) {
	if folder <= fs.RootIno || user.UID == 0 {
		return "", Member{}, fs.Errorf("token", fs.KindInvalid, t.Folder, "such a token cannot be for / or for root")
	}
	text, m, err := a.issueToken(ctx, fs.Member{Role: fs.MountMember, Folder: folder, User: user}, life, t)
	m.Folder = t.Folder
	return text, m, err
}

// RemovedFolder is the Terms.Folder of a member whose folder no longer exists.
const RemovedFolder = "(removed)"

// folderOf returns the present path of a member's folder, or "" if it has none.
func (a *Authority) folderOf(ctx context.Context, m *fs.Member) (string, error) {
	if m.Folder == 0 {
		return "", nil
	}
	path, err := a.registry().Path(ctx, m.Folder)
	if fs.KindOf(err) == fs.KindNotFound {
		return RemovedFolder, nil
	}
	return path, err
}

// userOf returns the Terms.User of a member.
func userOf(m *fs.Member) string {
	if m.Folder == 0 {
		return ""
	}
	user := fmt.Sprint(m.User.UID, ":", m.User.GID)
	for _, gid := range m.User.Groups {
		user += fmt.Sprint(":", gid)
	}
	return user
}

// userUnit begins the organizational unit that has the UID in a certificate.
const userUnit = "uid "

// User returns the UID as which this machine acts, if it is confined to a folder.
func (id *Identity) User() (uid uint32, confined bool) {
	for _, unit := range id.subject().OrganizationalUnit {
		if digits, ok := strings.CutPrefix(unit, userUnit); ok {
			n, _ := strconv.ParseUint(digits, 10, 32) // a node has written it
			return uint32(n), true
		}
	}
	return 0, false
}

// Scope tells package wire whether the peer is confined. Role has been called before.
func (p *peer) Scope() (scope *fs.Scope, confined bool) {
	cert := p.cert.Load()
	if cert == nil {
		return nil, false
	}
	id, confined := strings.CutSuffix(cert.Subject.CommonName, folderMark)
	if !confined {
		return nil, false
	}
	m := (*p.a.list.byID.Load())[id]
	if m.Folder == 0 {
		return nil, true
	}
	return &fs.Scope{Member: id, Folder: m.Folder, User: p.a.list.rightsOf(&m).Cred}, true
}

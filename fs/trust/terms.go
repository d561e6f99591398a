package trust

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Terms say how a token for mounts differs from an ordinary one.
type Terms struct {
	Reusable bool `json:"reusable,omitempty"`  // it admits any number of machines
	ReadOnly bool `json:"read_only,omitempty"` // its machines may change nothing
	Quotas   bool `json:"quotas,omitempty"`    // its machines may also set quotas
	// Folder is the path of the only folder that its machines reach, and User is UID:GID[:GID…] of
	// the user as whom they act there. See Authority.TokenForFolder.
	Folder string `json:"folder,omitempty"`
	User   string `json:"user,omitempty"`
}

// Check returns an error if a token for the role cannot have these terms.
func (t Terms) Check(role fs.MemberRole) error {
	if t.User != "" && t.Folder == "" {
		return errors.New("--user needs --folder: any other machine chooses its users itself")
	}
	if t.Folder != "" && (role != fs.MountMember || t.Quotas) {
		return errors.New("a token for one folder is for mounts, and cannot set quotas: leave out --role and --quotas")
	}
	if role != fs.MountMember && t != (Terms{}) {
		return errors.New("--reusable, --read-only and --quotas are for mounts: give each node an ordinary token")
	}
	if t.ReadOnly && t.Quotas {
		return errors.New("a read-only machine cannot set quotas: leave out --read-only or --quotas")
	}
	return nil
}

// readOnlyUnit is the organizational unit in the certificate of a read-only mount.
const readOnlyUnit = "read-only"

// mountSubject returns the subject of a mount's certificate, from which the machine learns its
// terms. Nodes use only the ID, and take the rights from the member list.
func mountSubject(m *fs.Member) pkix.Name {
	name := pkix.Name{CommonName: m.ID + markOf(m), SerialNumber: m.Token}
	if m.ReadOnly {
		name.OrganizationalUnit = []string{readOnlyUnit}
	}
	if m.Folder != 0 {
		name.OrganizationalUnit = append(name.OrganizationalUnit, fmt.Sprint(userUnit, m.User.UID))
	}
	return name
}

// subject returns the subject of the identity's certificate. It is empty if the certificate is
// malformed, which the first connection reports.
func (id *Identity) subject() pkix.Name {
	cert, err := x509.ParseCertificate(id.cert.Certificate[0])
	if err != nil {
		return pkix.Name{}
	}
	return cert.Subject
}

// ReadOnly reports whether the nodes refuse this machine's changes.
func (id *Identity) ReadOnly() bool {
	return slices.Contains(id.subject().OrganizationalUnit, readOnlyUnit)
}

// reusableToken returns the ID of the reusable token that admitted this machine, or "".
func (id *Identity) reusableToken() string { return id.subject().SerialNumber }

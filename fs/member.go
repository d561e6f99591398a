package fs

// MemberRole is the role for which a machine was admitted.
type MemberRole uint8

// The roles.
const (
	MountMember MemberRole = iota // acts for the users of its mounts
	NodeMember                    // stores, serves and administers: may do everything
)

// Member is an admitted machine, or a token that can admit one.
type Member struct {
	ID      string // 8 random hexadecimal digits; of a node also its name in failure domains
	Epoch   Epoch  // counts the changes of this record
	Role    MemberRole
	Name    string // the machine's host name, for display
	Created int64  // ns
	Expires int64  // when an unused token expires, in ns; 0 for never
	Joined  int64  // ns; 0 until the token is used
	Secret  []byte // SHA-256 of the token's secret; empty once used
	Addr    string // a node's advertised host:port, or empty
	Meta    string // a node's name in raft; see meta.Node.Name
	Leaving bool   // the node is being removed
	Far     bool   // the node has a slow link and replicates no metadata

	// The other fields are for mounts, and need metadata format 5.
	Reusable bool   // the token stays unused: each machine that it admits gets a record of its own
	ReadOnly bool   // the machine may change nothing
	Quotas   bool   // the machine may also set quotas
	Token    string // the ID of the reusable token that admitted the machine, or empty

	// Folder, if not 0, confines the machine; see Scope.
	Folder Ino
	User   Cred
}

// Append encodes the member as a framed record.
func (m *Member) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendBytes(b, m.ID)
		b = AppendUint(b, m.Epoch)
		b = AppendUint(b, m.Role)
		b = AppendBytes(b, m.Name)
		b = AppendInt(b, m.Created)
		b = AppendInt(b, m.Expires)
		b = AppendInt(b, m.Joined)
		b = AppendBytes(b, m.Secret)
		b = AppendBytes(b, m.Addr)
		b = AppendBytes(b, m.Meta)
		b = AppendBool(b, m.Leaving)
		// Unset fields at the end are omitted, which keeps the encoding of older records.
		scoped := m.Folder != 0 || m.User.UID|m.User.GID != 0 || len(m.User.Groups) > 0
		format5 := m.Reusable || m.ReadOnly || m.Quotas || m.Token != "" || scoped
		if m.Far || format5 {
			b = AppendBool(b, m.Far)
		}
		if format5 {
			b = AppendBool(b, m.Reusable)
			b = AppendBool(b, m.ReadOnly)
			b = AppendBool(b, m.Quotas)
			b = AppendBytes(b, m.Token)
		}
		if scoped {
			b = m.User.Append(AppendUint(b, m.Folder))
		}
		return b
	})
}

// Decode reads what Append wrote. Secret aliases the decoder's bytes.
func (m *Member) Decode(d *Decoder) {
	r := d.Record()
	*m = Member{
		ID: r.String(), Epoch: Epoch(r.Uint32()), Role: MemberRole(r.Uint()), Name: r.String(),
		Created: r.Int(), Expires: r.Int(), Joined: r.Int(), Secret: r.Bytes(), Addr: r.String(), Meta: r.String(),
		Leaving: r.Bool(),
	}
	m.Far = len(r.B) > 0 && r.Bool()
	if len(r.B) > 0 {
		m.Reusable, m.ReadOnly, m.Quotas, m.Token = r.Bool(), r.Bool(), r.Bool(), r.String()
	}
	if len(r.B) > 0 {
		m.Folder = Ino(r.Uint())
		m.User.Decode(&r)
	}
	d.join(&r)
}

package fs

// MemberRole is the role for which a machine was admitted.
type MemberRole uint8

// The roles.
const (
	MountMember MemberRole = iota // acts for the users of its mounts
	NodeMember                    // stores, serves and administers: may do everything
)

// Member is an admitted machine, or a token that has not been used yet.
type Member struct {
	ID      string // 8 random hexadecimal digits; of a node also its name in failure domains
	Epoch   Epoch  // counts the changes of this record
	Role    MemberRole
	Name    string // the machine's host name, for display
	Created int64  // ns
	Expires int64  // when an unused token expires, in ns
	Joined  int64  // ns; 0 until the token is used
	Secret  []byte // SHA-256 of the token's secret; empty once used
	Addr    string // a node's advertised host:port, or empty
	Meta    string // a node's name in raft; see meta.Node.Name
	Leaving bool   // the node is being removed
	Far     bool   // the node has a slow link and replicates no metadata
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
		if m.Far { // omitted if false, which keeps the encoding of older records
			b = AppendBool(b, true)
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
	d.join(&r)
}

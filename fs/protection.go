package fs

// FailureDomain is a kind of unit that fails as a whole.
type FailureDomain string

// The failure domains, from small to large.
const (
	DiskDomain FailureDomain = "disk"
	NodeDomain FailureDomain = "node"
	ZoneDomain FailureDomain = "zone"
)

// MaxFailures is the highest number of simultaneous failures that a Protection can ask for.
const MaxFailures = 2

// ProtectionNote is the name of the note that holds the cluster's Protection; see PutNote.
const ProtectionNote = "protection"

// Protection is what an operator wants all data to survive: Failures simultaneous failures of the
// domain Against, or of smaller ones. Zero fields select the default, which is one node.
type Protection struct {
	Against  FailureDomain
	Failures int
}

// WithDefaults returns p with its zero fields filled in.
func (p Protection) WithDefaults() Protection {
	if p.Against == "" {
		p.Against = NodeDomain
	}
	p.Failures = max(p.Failures, 1)
	return p
}

// Append encodes p as a framed record.
func (p *Protection) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		return AppendInt(AppendBytes(b, string(p.Against)), int64(p.Failures))
	})
}

// Decode reads what Append wrote.
func (p *Protection) Decode(d *Decoder) {
	r := d.Record()
	*p = Protection{Against: FailureDomain(r.String()), Failures: int(r.Int())}
	d.join(&r)
}

// Tolerance counts the disks, or else the nodes, or else the zones that may fail at the same time,
// whichever they are, without making data unreadable.
type Tolerance struct{ Disks, Nodes, Zones int }

// Covers reports whether t tolerates all that want does.
func (t Tolerance) Covers(want Tolerance) bool {
	return t.Disks >= want.Disks && t.Nodes >= want.Nodes && t.Zones >= want.Zones
}

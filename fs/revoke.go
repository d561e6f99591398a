package fs

// Revoke keeps the running calls of a trigger's former versions from committing: their Acks fail
// with KindConflict, until that version is made live again. Their invocations keep waiting. The
// live version is never revoked, and an unknown trigger or version is not an error.
type Revoke struct {
	Trigger string
	Version string // a prefix; empty for all
}

// Code implements Op.
func (o *Revoke) Code() OpCode { return opRevoke }

func (o *Revoke) append(b []byte) []byte { return AppendBytes(AppendBytes(b, o.Trigger), o.Version) }

func (o *Revoke) decode(d *Decoder) { *o = Revoke{Trigger: d.String(), Version: d.String()} }

package gate

import "github.com/wakefs/wakefs/fs"

// A Pass is what a call knows of its admission.
type Pass struct {
	// Ready says that the call is for a rule with `ready`, and must read only whole files.
	Ready bool
	// Waited says that it was discarded before, for a file other than its own.
	Waited bool
	// Judged is the state of the files and their mates on which the admission rests.
	Judged []fs.Pre
	// ReadIn is the tenure in which that was read, or 0. Another one may have the same versions for
	// other contents.
	ReadIn fs.Tenure
	// HalfWritten has the events for fs.Ack.HalfWritten.
	HalfWritten []fs.InvocationID
	// Stages is what the call asks before it reads a file, without Readers and Result.
	Stages fs.StageQuery
	// HasUnit says that the call also asks at its end.
	HasUnit bool
}

// Covers reports whether a call with this Tx has seen what was judged. A file that the call has
// not touched may change freely. p may be nil.
func (p *Pass) Covers(tx *fs.Tx) bool {
	if p == nil || len(p.Judged) == 0 {
		return true
	}
	if p.ReadIn != 0 && tx.ReadIn != 0 && p.ReadIn != tx.ReadIn {
		return false
	}

	subject := func(x fs.Pre) fs.Pre { return fs.Pre{Kind: x.Kind, Ino: x.Ino, Name: x.Name} }
	seen := make(map[fs.Pre]fs.Pre, len(tx.Pre))
	for _, read := range tx.Pre {
		seen[subject(read)] = read
	}

	for _, judged := range p.Judged {
		if read, ok := seen[subject(judged)]; ok && read != judged {
			return false
		}
	}
	return true
}

// Append encodes the pass as a framed record and a tail, which release 0.10.0 does not know.
func (p *Pass) Append(b []byte) []byte {
	b = fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendBool(b, p.Ready)
		b = fs.AppendBool(b, p.Waited)
		b = (&fs.Tx{Pre: p.Judged, ReadIn: p.ReadIn}).Append(b)
		for _, id := range p.HalfWritten {
			b = fs.AppendUint(b, id)
		}
		return b
	})
	return fs.AppendBool(p.Stages.Append(b), p.HasUnit)
}

// Decode reads what Append wrote.
func (p *Pass) Decode(d *fs.Decoder) {
	r := d.Record()
	p.Ready = r.Bool()
	p.Waited = r.Bool()

	var tx fs.Tx
	tx.Decode(&r)
	p.Judged, p.ReadIn, p.HalfWritten = tx.Pre, tx.ReadIn, nil
	for len(r.B) > 0 && r.Err == nil {
		p.HalfWritten = append(p.HalfWritten, fs.InvocationID(r.Uint()))
	}
	if d.Err == nil {
		d.Err = r.Err
	}
	p.Stages.Decode(d)
	p.HasUnit = d.Bool()
}

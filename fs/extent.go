package fs

import "hash/crc32"

// Extent is a range of a file and where its bytes are. Where no extent covers a
// file's range there is a hole, which reads as zeros.
type Extent struct {
	Off int64 // in the file
	Len int64 // > 0

	// Inline holds the bytes themselves, Len of them; nil for a stripe's.
	Inline []byte

	PG        PGID
	Stripe    StripeID
	StripeLen uint32 // bytes of data in the whole stripe; fixes the shards' length
	StripeOff uint32 // where the range begins in the stripe's data

	// Grant lets a machine with a Scope read the range. It is not part of the encoding.
	Grant string
}

// End returns the offset just past the extent.
func (e *Extent) End() int64 { return e.Off + e.Len }

// Slice is the part of the extent in [off, end), which must lie inside it. Inline bytes
// are shared with e.
func (e *Extent) Slice(off, end int64) Extent {
	s := *e
	skip := off - e.Off
	s.Off, s.Len = off, end-off
	if e.Inline != nil {
		s.Inline = e.Inline[skip : skip+s.Len]
	} else {
		s.StripeOff += uint32(skip)
	}
	return s
}

// Append encodes the extent as a framed record.
func (e *Extent) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendInt(b, e.Off)
		b = AppendInt(b, e.Len)
		b = AppendBytes(b, e.Inline)
		b = AppendUint(b, e.PG)
		b = AppendUint(b, e.Stripe)
		b = AppendUint(b, e.StripeLen)
		return AppendUint(b, e.StripeOff)
	})
}

// Decode reads what Append wrote. Inline aliases the decoder's bytes.
func (e *Extent) Decode(d *Decoder) {
	r := d.Record()
	*e = Extent{
		Off: r.Int(), Len: r.Int(), Inline: r.Bytes(), PG: PGID(r.Uint32()),
		Stripe: StripeID(r.Uint()), StripeLen: r.Uint32(), StripeOff: r.Uint32(),
	}
	d.join(&r)
}

// Stripe is the metadata's record of a stripe. It exists from the Tx that first
// refers to it until its shards are deleted.
type Stripe struct {
	ID      StripeID
	PG      PGID
	Len     uint32 // bytes of data
	Live    int64  // bytes that extents refer to, counted once for each extent; 0: to be deleted
	Missing uint32 // bit i: shard i is not in its place and must be rebuilt
	// WrittenTo is the PG.Fingerprint that the writer saw, or 0. It is set only in the Tx that adds
	// the stripe, which marks the stripe for repair if the group has other members by then.
	WrittenTo uint32
	// Past is the part of Live that before-images refer to. Reclaimable is the part of Past that no
	// named snapshot needs.
	Past, Reclaimable int64
	// Cloned says that some of its data has been cloned. It is never set before format 5.
	Cloned bool
	// Offsite is set by Locate.
	Offsite Location
	// Grant lets a machine with a Scope add the stripe, and read it. It is never stored.
	Grant string
}

// MayOverlap reports whether several references may share bytes, so that Live exceeds the data in
// use.
func (s *Stripe) MayOverlap() bool { return s.Cloned || s.Past > 0 }

// MostlyDead reports whether more than half of the stripe is unreferenced, which makes it worth
// compacting.
func (s *Stripe) MostlyDead() bool { return s.Live < int64(s.Len)/2 }

// Append encodes the stripe as a framed record.
func (s *Stripe) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, s.ID)
		b = AppendUint(b, s.PG)
		b = AppendUint(b, s.Len)
		b = AppendInt(b, s.Live)
		b = AppendUint(b, s.Missing)
		located := s.Offsite != Location{} || s.Grant != ""
		hasCounts := s.Past|s.Reclaimable != 0 || s.Cloned || located
		if s.WrittenTo != 0 || hasCounts {
			b = AppendUint(b, s.WrittenTo)
		}
		if hasCounts {
			b = AppendInt(AppendInt(b, s.Past), s.Reclaimable)
		}
		if s.Cloned || located {
			b = AppendBool(b, s.Cloned)
		}
		if located {
			b = s.Offsite.Append(b)
		}
		if s.Grant != "" {
			b = AppendBytes(b, s.Grant)
		}
		return b
	})
}

// Decode reads what Append wrote.
func (s *Stripe) Decode(d *Decoder) {
	r := d.Record()
	*s = Stripe{
		ID: StripeID(r.Uint()), PG: PGID(r.Uint32()), Len: r.Uint32(), Live: r.Int(), Missing: r.Uint32(),
		WrittenTo: r.Uint32(), Past: r.Int(), Reclaimable: r.Int(), Cloned: r.Bool(),
		Offsite: DecodeLocation(&r), Grant: r.String(),
	}
	d.join(&r)
}

// Fingerprint identifies the group's list of members. It is never 0.
func (p *PG) Fingerprint() uint32 { return max(crc32.ChecksumIEEE(appendServers(nil, p.Members)), 1) }

// Append encodes the placement group as a framed record.
func (p *PG) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, p.ID)
		b = AppendUint(b, p.Epoch)
		b = AppendUint(b, p.Scheme.K)
		b = AppendUint(b, p.Scheme.M)
		b = appendServers(b, p.Members)
		b = AppendBool(b, p.Writable)
		b = AppendUint(b, p.Weight)
		if len(p.Next) == 0 && len(p.Past) == 0 && p.Absent == 0 && !p.TakesOld {
			return b
		}
		b = appendServers(appendServers(b, p.Next), p.Past)
		if p.Absent == 0 && !p.TakesOld {
			return b
		}
		b = AppendUint(b, p.Absent)
		if !p.TakesOld {
			return b
		}
		return AppendBool(b, true)
	})
}

// Decode reads what Append wrote.
func (p *PG) Decode(d *Decoder) {
	r := d.Record()
	*p = PG{ID: PGID(r.Uint32()), Epoch: Epoch(r.Uint32()), Scheme: Scheme{K: uint8(r.Uint()), M: uint8(r.Uint())}}
	p.Members = decodeServers(&r)
	p.Writable, p.Weight = r.Bool(), r.Uint32()
	p.Next, p.Past, p.Absent = decodeServers(&r), decodeServers(&r), r.Uint32()
	p.TakesOld = r.Bool()
	d.join(&r)
}

func appendServers(b []byte, list []ServerID) []byte {
	b = AppendUint(b, uint(len(list)))
	for _, id := range list {
		b = AppendUint(b, id)
	}
	return b
}

func decodeServers(d *Decoder) []ServerID {
	n := d.Count()
	if n == 0 {
		return nil
	}
	list := make([]ServerID, n)
	for i := range list {
		list[i] = ServerID(d.Uint32())
	}
	return list
}

// Append encodes the server as a framed record.
func (s *ServerInfo) Append(b []byte) []byte {
	return AppendRecord(b, func(b []byte) []byte {
		b = AppendUint(b, s.ID)
		b = AppendBytes(b, s.UUID)
		b = AppendBytes(b, s.Addr)
		b = AppendBytes(b, s.Domain)
		b = AppendBool(b, s.Lost)
		b = AppendBool(b, s.Draining)
		if s.Class == "" {
			return b
		}
		return AppendBytes(b, string(s.Class))
	})
}

// Decode reads what Append wrote.
func (s *ServerInfo) Decode(d *Decoder) {
	r := d.Record()
	*s = ServerInfo{
		ID: ServerID(r.Uint32()), UUID: r.String(), Addr: r.String(), Domain: r.String(), Lost: r.Bool(), Draining: r.Bool(),
		Class: DiskClass(r.String()),
	}
	d.join(&r)
}

// Stride returns how many bytes at off a scan of a file should request the extents of, after it has
// crossed a hole of the given length. The stride is at least 64 MiB and grows with the hole, so
// that the largest file takes about 400 requests. It grows slowly because all extents of the last
// step arrive in one response.
func Stride(off, hole int64) int64 { return min(max(64<<20, hole/16), MaxSize-off) }

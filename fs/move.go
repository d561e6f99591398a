package fs

import "context"

// Move points the extents and before-images that lie in Ranges to their copies in the stripe To. It
// changes no content, version, time or sharing. Stripes are immutable, so it has no precondition,
// and writers never make it fail. It needs the indexes of format 5.
//
// One Move changes a bounded number of references. If some remain, OpResult.ID is 1, and the caller
// repeats it without Stripes.
//
// A Move with Inline has no Ranges, is alone in its Tx, and takes one step.
// It points the records that still hold the copied data to To, and leaves the others alone. Extents
// that follow each other in Inline, in their file and in To become one.
//
// Errors: KindConflict (To has lost its last reference since the previous step), KindInvalid,
// KindUnsupported (in a speculation).
type Move struct {
	To      StripeID
	Ranges  []MovedRange // sorted by From and Off, without overlaps
	Stripes []Stripe     // the record of To, in the first step
	Inline  []MovedInline
}

// MovedRange is a range of a stripe that has been copied.
type MovedRange struct {
	From StripeID
	StripeRange
	ToOff uint32 // where the copy begins in Move.To
}

// StripeRange is a range of a stripe's data, in bytes.
type StripeRange struct{ Off, Len uint32 }

// End returns the offset just past the range.
func (r StripeRange) End() int64 { return int64(r.Off) + int64(r.Len) }

// Code implements Op.
func (o *Move) Code() OpCode { return opMove }

func (o *Move) append(b []byte) []byte {
	b = AppendUint(b, o.To)
	b = AppendUint(b, uint(len(o.Ranges)))
	for _, r := range o.Ranges {
		b = AppendUint(b, r.From)
		b = AppendUint(b, r.Off)
		b = AppendUint(b, r.Len)
		b = AppendUint(b, r.ToOff)
	}
	b = AppendUint(b, uint(len(o.Stripes)))
	for i := range o.Stripes {
		b = o.Stripes[i].Append(b)
	}
	if len(o.Inline) == 0 {
		return b
	}
	b = AppendUint(b, uint(len(o.Inline)))
	for i := range o.Inline {
		b = o.Inline[i].append(b)
	}
	return b
}

func (o *Move) decode(d *Decoder) {
	o.To = StripeID(d.Uint())
	if n := d.Count(); n > 0 {
		o.Ranges = make([]MovedRange, n)
		for i := range o.Ranges {
			o.Ranges[i] = MovedRange{StripeID(d.Uint()), StripeRange{d.Uint32(), d.Uint32()}, d.Uint32()}
		}
	}
	if n := d.Count(); n > 0 {
		o.Stripes = make([]Stripe, n)
		for i := range o.Stripes {
			o.Stripes[i].Decode(d)
		}
	}
	if n := d.Count(); n > 0 {
		o.Inline = make([]MovedInline, n)
		for i := range o.Inline {
			o.Inline[i].decode(d)
		}
	}
}

// Victim is a stripe that is to be emptied, by copying the data that is still in use.
type Victim struct {
	Stripe
	Used []StripeRange // the union of all references, sorted
}

// UsedBytes returns the total length of Used.
func (v *Victim) UsedBytes() (n int64) {
	for _, r := range v.Used {
		n += int64(r.Len)
	}
	return n
}

// VictimSource chooses the stripes that a janitor empties. The metadata node in the janitor's
// process implements it, and has victims only while it leads.
type VictimSource interface {
	// All methods may return victims together with the error about another stripe.

	// Victims waits until disks are short of space and some stripes have garbage, and returns the
	// emptiest. Only one goroutine may call it, once it has finished with the previous victims.
	Victims(ctx context.Context) ([]Victim, error)
	// VictimsIn examines a bounded number of stripes with IDs greater than after, and returns the
	// live ones in the groups. next is where to continue, or 0 at the end. KindUnsupported before
	// format 5.
	VictimsIn(ctx context.Context, groups []PGID, after StripeID) (victims []Victim, next StripeID, err error)
	// Overflow returns the next stripes that should move from the fast disks to the bulk disks, the
	// oldest first, or none. Only one goroutine may call it, once it has finished with the previous
	// victims.
	Overflow(ctx context.Context) ([]Victim, error)
}

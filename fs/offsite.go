package fs

// PackID names a pack: an object of the off-site copy that holds the data of several stripes.
type PackID uint64

// Location says where the off-site copy has a stripe. The zero value is nowhere.
type Location struct {
	Pack     PackID
	Off, Len uint32 // bytes, of the compressed and encrypted data
	// Damaged says that the data was found missing or altered there. The location stays until the
	// stripe has been sent again, because the object may come back.
	Damaged bool
}

// Usable reports whether the data is there, as far as is known.
func (l Location) Usable() bool { return l.Pack != 0 && !l.Damaged }

// End returns the offset in the pack just past the data.
func (l Location) End() int64 { return int64(l.Off) + int64(l.Len) }

// Append encodes the location, without a frame.
func (l Location) Append(b []byte) []byte {
	b = AppendUint(b, l.Pack)
	b = AppendUint(b, l.Off)
	b = AppendUint(b, l.Len)
	return AppendBool(b, l.Damaged)
}

// DecodeLocation reads what Location.Append wrote.
func DecodeLocation(d *Decoder) Location {
	return Location{Pack: PackID(d.Uint()), Off: d.Uint32(), Len: d.Uint32(), Damaged: d.Bool()}
}

// Locate sets Stripe.Offsite. It does nothing if the stripe is gone, or if At is damaged and the
// stripe is in another pack by now. Errors: KindInvalid (no pack), KindUnsupported (before
// format 5).
type Locate struct {
	Stripe StripeID
	At     Location
}

// Code implements Op.
func (o *Locate) Code() OpCode { return opLocate }

func (o *Locate) append(b []byte) []byte { return o.At.Append(AppendUint(b, o.Stripe)) }

func (o *Locate) decode(d *Decoder) {
	o.Stripe = StripeID(d.Uint())
	o.At = DecodeLocation(d)
}

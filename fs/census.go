package fs

// CensusRow counts the live stripes of one placement group that miss the same shards, including
// those that only history refers to. Nothing else affects which failures a stripe survives.
type CensusRow struct {
	PG      PGID
	Missing uint32 // as in Stripe
	Stripes uint64
	Bytes   uint64 // of data, without parity
	Garbage uint64 // the part of Bytes that nothing refers to; see Stripe.Garbage
}

// Garbage returns how many bytes of a stripe nothing refers to. That is a lower bound, because Live
// counts shared bytes once for each reference.
func (s *Stripe) Garbage() int64 { return max(int64(s.Len)-s.Live, 0) }

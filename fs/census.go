package fs

// CensusRow counts the live stripes of one placement group that miss the same shards, including
// those that only history refers to. Nothing else affects which failures a stripe survives.
type CensusRow struct {
	PG      PGID
	Missing uint32 // as in Stripe
	Stripes uint64
	Bytes   uint64 // of data, without parity

	// Garbage, History and Snapshots are the parts of Bytes that no file refers to. They are lower
	// bounds, because Stripe.Live counts shared bytes once for each reference.
	Garbage   uint64 // nothing refers to it
	History   uint64 // it becomes garbage without automatic history
	Snapshots uint64 // it becomes garbage without the named snapshots too

	Sparse uint64 // the part of Garbage that is in mostly dead stripes
	Shared uint64 // stripes that may have more garbage than is counted; see Stripe.MayOverlap

	// The parts of Stripes and Bytes that have a usable Stripe.Offsite.
	OffsiteStripes, OffsiteBytes uint64
}

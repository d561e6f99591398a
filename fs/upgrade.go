package fs

// Upgrade raises the metadata to format 5, and builds a bounded part of its indexes. If some work
// remains, OpResult.ID is 1, and the caller repeats it. On a finished upgrade it does nothing.
type Upgrade struct{}

// Code implements Op.
func (o *Upgrade) Code() OpCode { return opUpgrade }

func (o *Upgrade) append(b []byte) []byte { return b }
func (o *Upgrade) decode(*Decoder)        {}

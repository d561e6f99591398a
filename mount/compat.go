package mount

import (
	"github.com/wakefs/wakefs/fs"
)

// This file keeps the names of earlier releases compiling.

// Deprecated: Use Invalidate.
func (m *Mount) Recalled(list []fs.Change) { m.Invalidate(list) }

// Deprecated: Use ShortTTL.
const BelieveFor = ShortTTL

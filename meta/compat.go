package meta

import "time"

// This file keeps the names of earlier releases compiling.

// Deprecated: Use ReadLogEnd.
func LastChange(o Options) (at time.Time, err error) {
	end, err := ReadLogEnd(o)
	return end.Time, err
}

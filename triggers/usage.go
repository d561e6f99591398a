package triggers

import "github.com/wakefs/wakefs/triggers/run/usage"

// A Meter counts the usage that one node sees, for functions with //wake:allow usage. The zero
// value counts nothing until Run has found such a function.
type Meter = usage.Meter

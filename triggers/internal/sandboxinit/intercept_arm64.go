package sandboxinit

// archChanging lists the older forms of changingCalls that this architecture still has.
var archChanging map[uint32][]operand

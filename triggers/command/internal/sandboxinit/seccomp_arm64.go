package sandboxinit

// archCalls lists the older forms of allowedCalls that this architecture still has.
var archCalls []uint32

var archChownCalls []chownCall

package sandboxinit

// archContainerCalls are the containerCalls that only this architecture has.
var archContainerCalls []uint32

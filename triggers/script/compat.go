package script

// Protocol is the version that release 0.7.0 gave to its builds, which every later node runs.
//
// Deprecated: Use NewestProtocol.
const Protocol = 2

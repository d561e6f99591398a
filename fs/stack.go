package fs

// GrowStack gives a new goroutine the stack that a call of the metadata or over the wire takes. The runtime would double it three or four
// times on the way, and each time walk all frames that there are by then.
//
//go:noinline
func GrowStack() {
	var room [8 << 10]byte
	use(room[:])
}

//go:noinline
func use([]byte) {}

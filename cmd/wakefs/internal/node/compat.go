package node

// This file keeps the names of earlier releases compiling.

// Deprecated: Use FencingReason.
func Gone(err error) error { return FencingReason(err) }

// Deprecated: Use FencingReason.
func (n *Node) Why() error { return n.FencingReason() }

// Deprecated: Use Fenced.
func (n *Node) Removed() <-chan struct{} { return n.Fenced() }

// Package fs holds the shared types of wakefs: identifiers, attributes, extents, transactions,
// events, errors, and the interfaces between the parts.
//
// It imports only the standard library, so every other package may import it. Read it in this
// order:
//
//   - id.go: a type for each kind of identifier
//   - attr.go, extent.go: the metadata of a file
//   - tx.go, op.go: Tx, the only way to change anything, and its operations
//   - event.go: events, triggers and invocations
//   - meta.go, session.go, lease.go: the interface of the metadata service
//   - chunk.go: the interface of chunk servers, and placement groups
//   - errors.go: the kinds of error, which cross every boundary
//   - codec.go: the encoding of all of these, on disk and on the wire
//
// The directories below hold what is built on these types: the client (fs/client), the protocol
// (fs/wire), local disks (fs/disk), and what other programs use (fs/node).
//
// Times are nanoseconds since the Unix epoch. Sizes, offsets and lengths are in bytes.
package fs

// Package wire is the RPC layer that carries the interfaces of package fs between processes:
// metadata (fs.MetaService), chunk servers (fs.ShardStore) and administration.
//
// # Use
//
// Register services with a Server (ServeMeta, ServeShards, ServeRelay, ServeRaft, Handle), then
// pass it listeners (Serve). On the client side, MetaClient implements fs.MetaService, Servers
// implements fs.Servers, and Admin calls the handlers registered with Handle. Listen and NetDialer
// provide unix sockets and TCP, with or without TLS. Memory is an in-process network on which tests
// inject delays, resets and partitions.
//
// # Protocol
//
// All fixed-size integers are little-endian. A connection starts with an 8-byte preamble: "wake",
// the protocol version, the service class, a zero byte and the sender's Release. The classes
// (metadata, bulk, administration and raft) never share a connection. The server responds in the
// same form, with a status in the seventh byte. Both ends refuse a peer that is more than one
// release away (ReleaseError); silent.go is about peers that state none. After that, a raft
// connection carries raft's own protocol (see RaftLayer). All others carry frames in both
// directions:
//
//	0  u32 message length, in bytes
//	4  u32 bulk length, in bytes; message and bulk together are at most MaxFrame
//	8  u32 stream number: identifies the call, and is echoed in the reply
//	12 u16 method
//	14 u8  flags
//	15 u8  zero
//	16 u64 the caller's remaining timeout, in ns; 0 means none
//	24 message, in the encoding of package fs; unknown trailing fields are skipped
//	.. bulk data, raw
//
// Replies may arrive in any order. An error is a reply whose message is {Op, Kind, Path, message}.
// A cancel frame cancels the call on its stream, which still gets a reply. The reading goroutine
// replies to pings itself.
//
// # Goroutines
//
// A caller writes its own frame, together with small frames that other callers queued in the
// meantime. Each client connection has one reader goroutine, which reads bulk data directly into
// the caller's buffer and wakes the caller.
//
// On the server, the goroutine that reads a request also runs its handler, after starting another
// goroutine to continue reading. When a connection has MaxInFlight running calls, reading stops
// until one finishes, which applies backpressure to the peer.
//
// # Invariants
//
// All input from a peer is untrusted. A length over its limit closes the connection, memory for
// bulk data comes from one budget per server, and nothing is allocated for an element count that
// the received bytes cannot hold. Callers see every connection error as fs.KindUnavailable.
//
// # Lock order
//
//   - Client: Servers.mu, slot.mu, clientConn.mu, leaderClient.mu.
//   - Server: Server.mu or serverConn.mu, then callContext.mu.
//   - Both: link.wmu, link.qmu.
//   - Memory: Memory.mu, half.mu.
//
// All other mutexes are leaves.
package wire

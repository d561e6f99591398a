// Package protocol is the protocol between a node and a worker.
//
// A compiled function contains the worker's half as it was when the function was built, and must
// run on every later node. So the protocol is a promise:
//
//   - The meaning and the encoding of a frame, an operation or an error code never change.
//   - A new or changed operation gets the next number, and raises script.NewestProtocol, so that
//     calls go only to the nodes that know it.
//   - A node may append fields to the frames that it sends. A worker ignores those that it does not
//     know, and takes an unknown error code for an I/O error.
//
// TestRecordedFrames in package worker replays a session of each version.
//
// # Start
//
// A worker has the socket as descriptor 3. A compiled function writes its output to descriptor 1,
// and its runtime's last words to descriptor 2. The node adds both to the log.
//
// # Frames
//
// A frame is the length of what follows (four bytes, little-endian), a kind (one byte) and a
// payload. The node sends a request and reads until its response, and the worker may send calls and
// output in between. Frames are never in flight in both directions at once.
//
//	kind    from    payload
//	hello   worker  the layers of its sandbox; sent before a compiled function is executed
//	load    node    memory budget, takes batches, is last, a part of the image
//	loaded  worker  why the script cannot run, or ""
//	invoke  node    events, function, key, attempt, start, budget
//	call    worker  an Op and its arguments
//	reply   node    an error code, and the results
//	output  worker  text for the log; a compiled function sends none
//	done    worker  failed, panicked, left goroutines; if failed: the error, and a RetryAdvice
//
// The image of a compiled function is a JSON object with the values of its parameters. ops.go lists
// the arguments and results of each Op.
//
// # Values
//
// Numbers are varints, as in encoding/binary. A boolean is one byte. Texts and data have their
// length in front, and lists their count. A time is its seconds and nanoseconds since the Unix
// epoch. values.go has the order of the fields of attributes, events and the like.
package protocol

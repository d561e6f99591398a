// Package readcache keeps ranges of stripes in memory, for reads that bypass the kernel's page
// cache, such as those of a file that is open for writing. It also reads ahead for them (ahead.go).
//
// The cache lies below the extents: a caller first finds out which stripes a file has now. Stripes
// never change, so nothing is ever invalidated, and what has been overwritten, deleted or removed
// from history can no longer be asked for. It leaves the memory when it is evicted or has been idle
// for some minutes.
//
// A stripe ID can mean other bytes after a rollback or a restore, or in another file system at the
// same address. No connection to the metadata survives that, so a range serves only the epoch in
// which it was fetched; see package stripecache.
//
// A miss fetches only the pages of the file that the read touches.
//
// Streams.mu is locked before Cache.mu. Neither is held during a fetch.
package readcache

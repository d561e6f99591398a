// Package usage measures what owners use, for functions with //wake:allow usage.
//
// Each node has a Meter (meter.go), which counts requests, traffic, writes and CPU time in memory,
// and adds them to the totals of their hour every few seconds. The totals are notes in the metadata
// (totals.go). A function reads an hour's totals whole, so it cannot count anything twice. Stored
// bytes are measured when a function asks (stored.go).
//
// The leader lists the folders that functions ask about in another note. While there are none, a
// Meter only reads that note.
package usage

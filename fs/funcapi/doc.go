// Package funcapi has the records about functions that nodes and their clients exchange: log
// entries, progress, installations, parameters and watches. Its package wait says why events wait.
//
// The packages below triggers make these records, and package admin carries them as JSON, so the
// tags are part of a release. Nothing here compiles or runs a function: a program that only asks a
// node links no interpreter.
package funcapi

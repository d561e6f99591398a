// Package conformance checks that scripts behave like Go: it runs programs as scripts and compares
// their output with that of the same programs built by the Go compiler.
//
// A [Program] is a Go file, and a [Runner] runs one. [Compiled] builds and runs many programs at
// once with the Go compiler. The tests compare the worker's engine with it on:
//
//   - the programs in testdata, packed by topic with their recorded output (go test -rewrite
//     records it again),
//   - generated programs with every operator and conversion on every basic type, and with
//     expressions in every context,
//   - the programs in Go's own test directory that import only what scripts may, if Go or Debian's
//     golang-src has that directory,
//   - programs from package random: fifty per test run, or any number with make fuzz-scripts.
//
// A failing program is run again without each optimization, to name the pass that is at fault.
// WAKEFS_WITHOUT switches off passes for a whole run. [Reduce] minimizes a failing program.
package conformance

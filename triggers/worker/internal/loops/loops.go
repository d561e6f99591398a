// Package loops holds microbenchmarks, each dominated by one kind of operation. A benchmark in
// package engine runs them both as scripts and as compiled Go.
package loops

import (
	_ "embed"
	"strings"
)

//go:embed programs.go
var programs string

//go:embed jobs.go
var jobs string

// Loop is one microbenchmark. Its result depends on everything that it computes.
type Loop struct {
	Name string // of the function
	Run  func() int
}

// All lists the microbenchmarks.
var All = []Loop{
	{"Sum", Sum}, {"Range", Range}, {"Sieve", Sieve}, {"Fib", Fib}, {"Fields", Fields}, {"Methods", Methods},
	{"Words", Words}, {"Build", Build},
	{"Scan", Scan}, {"Bytes", Bytes}, {"Sort", Sort}, {"SortFunc", SortFunc}, {"Closures", Closures},
	{"Interfaces", Interfaces}, {"Floats", Floats}, {"Matrix", Matrix},
	{"Helpers", Helpers}, {"Parse", Parse}, {"Format", Format}, {"SortCompare", SortCompare}, {"Search", Search},
	{"Remainder", Remainder}, {"RemainderBesideCall", RemainderBesideCall}, {"Vowels", Vowels},
	{"Least", Least}, {"Heap", Heap}, {"Iterators", Iterators}, {"Unique", Unique}, {"Collect", Collect}, {"Tree", Tree},
}

// Jobs lists the loops of whole jobs.
var Jobs = []Loop{
	{"Peak", Peak}, {"Crop", Crop}, {"Threshold", Threshold}, {"Histogram", Histogram}, {"Blur", Blur},
	{"Checksum", Checksum}, {"GC", GC}, {"Bases", Bases}, {"Records", Records}, {"Bursts", Bursts},
	{"Smooth", Smooth}, {"Level", Level}, {"Redact", Redact}, {"Short", Short}, {"Mixed", Mixed},
}

// Script returns a program that runs the loop and prints its result.
func (l Loop) Script() string {
	source := programs
	if strings.Contains(jobs, "\nfunc "+l.Name+"(") {
		source = jobs
	}
	return strings.Replace(source, "package loops", "package main", 1) + "\nfunc main() { fmt.Print(" + l.Name + "()) }\n"
}

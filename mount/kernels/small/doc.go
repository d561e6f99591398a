// Package small has the tests of `make small`, which run a node with default flags on a machine
// with little memory. Command kernels boots that machine.
package small

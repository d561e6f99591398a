// Package watch delivers the events of files to programs outside the cluster.
//
// It touches only the registrations of watches and their queues. It runs no function, and needs no
// dispatcher.
package watch

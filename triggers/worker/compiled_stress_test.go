//go:build stress

package worker

import "testing"

// TestManyCompiledStarts is TestCompiled with 1,000 workers that have little memory.
func TestManyCompiledStarts(t *testing.T) {
	workerStarts = 1000
	TestCompiled(t)
}

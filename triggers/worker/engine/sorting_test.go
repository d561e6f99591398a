package engine

import (
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
)

// TestAbandonedSorts checks that a sort's coroutine ends after a comparison has panicked.
func TestAbandonedSorts(t *testing.T) {
	file, err := script.CompileMain("p", map[string]string{"p.go": `package main

import "sort"

func try(list []int) {
	defer func() { recover() }()
	sort.Slice(list, func(i, j int) bool { panic("no") })
}

func main() {
	for range 100 {
		try([]int{1, 2, 3})
	}
}
`})
	if err != nil {
		t.Fatal(err)
	}
	s, err := Start(file, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	before := runtime.NumGoroutine()
	s.Entry.(func())()
	testkit.Eventually(t, "the goroutines end", func() error {
		runtime.GC()
		if n := runtime.NumGoroutine() - before; n >= 10 {
			return fmt.Errorf("%d are left", n)
		}
		return nil
	})
}

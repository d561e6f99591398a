package command

import (
	"fmt"
	"runtime"
	"testing"
)

// seedScript prints a value that only the children of one parent share.
var seedScript = map[string]string{"/.function/a.py": "import json\nprint(hash('seed'))\n"}

// callWarm runs a.py as the function with a number.
func (w *world) callWarm(function int) (seed string, cold ColdCause) {
	w.t.Helper()
	w.call.Version = fmt.Sprint("f", function, "@1")
	p, err := w.launcher.Start(new(python("a.py", true)), w.call)
	if err != nil {
		w.t.Fatal(err)
	}
	for e := p.Next(cacheTimeout); e.Kind != Ended; e = p.Next(cacheTimeout) {
		seed += string(e.Data)
	}
	if exit, err := p.Wait(); err != nil || exit.Code != 0 {
		w.t.Fatal(exit, err, seed)
	}
	return seed, p.Cold()
}

func TestManyFunctionsStayWarm(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, seedScript)
	w.launcher.Kept.warmRoom = 1 << 40

	var seeds [10]string
	for i := range seeds {
		seeds[i], _ = w.callWarm(i)
	}
	for i := range max(8, 2*runtime.NumCPU()) + 1 {
		w.call.Version = fmt.Sprint("cold", i, "@1")
		w.ok(shell("true"))
	}
	for i, want := range seeds {
		if seed, cold := w.callWarm(i); seed != want || cold != "" {
			t.Errorf("function %d has a new parent; the cause is %q", i, cold)
		}
	}
}

func TestFunctionBeyondTheMemorySaysSo(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, seedScript)
	first, _ := w.callWarm(0)
	one := w.sleeper().memory
	if one < sandboxMemory+1<<20 {
		t.Fatalf("an interpreter is said to take %d bytes", one-sandboxMemory)
	}

	w.launcher.Kept.warmRoom = one * 3 / 2
	w.callWarm(1)
	second, cold := w.callWarm(0)
	if second == first || cold != coldMemory {
		t.Errorf("the seeds are %s and %s, and the cause is %q", first, second, cold)
	}
	if third, cold := w.callWarm(0); third != second || cold != "" {
		t.Errorf("the seeds are %s and %s, and the cause is %q", second, third, cold)
	}
}

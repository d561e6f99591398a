package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func passed(name string, seconds int) string {
	return fmt.Sprintf(`{"Action":"pass","Package":"p","Test":%q,"Elapsed":%d}`+"\n", name, seconds)
}

func skipped(name, reason string) string {
	return fmt.Sprintf(`{"Action":"output","Package":"p","Test":%[1]q,"Output":"    a_test.go:1: %[2]s\n"}
{"Action":"output","Package":"p","Test":%[1]q,"Output":"--- SKIP: %[1]s (0.00s)\n"}
{"Action":"skip","Package":"p","Test":%[1]q}
`, name, reason)
}

func mustParse(t *testing.T, events string) results {
	t.Helper()
	all, err := parse("test", []byte(events))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestEveryTestMustRun(t *testing.T) {
	slow := skipped("TestA", "slow: runs without -short")
	ran := passed("TestA", 1)
	for name, c := range map[string]struct{ events, want string }{
		"run later":         {slow + ran, "<nil>"},
		"run earlier":       {ran + skipped("TestA", "the race detector allocates"), "<nil>"},
		"expected skip":     {slow + skipped("TestA", "needs amd64, since"), "<nil>"},
		"unexpected skip":   {skipped("TestA", "needs curl"), "p TestA was skipped"},
		"always skipped":    {slow + skipped("TestA", "slow: runs without the race detector"), "has skipped p TestA"},
		"skipped subtest":   {skipped("TestA/x", "slow: runs without -short") + ran, "has skipped p TestA/x"},
		"only its namesake": {slow + strings.Replace(ran, `"p"`, `"q"`, 1), "has skipped p TestA"},
		"never selected":    {passed("TestB", 1), "p TestA has ended in no pass"},
	} {
		all := mustParse(t, c.events)
		err := errors.Join(all.checkSkips("# reasons\n\nneeds amd64\n"), all.checkComplete([]testID{{"p", "TestA"}}))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}

func TestSlowestCountsParallelSubtests(t *testing.T) {
	all := mustParse(t, passed("TestA", 1)+passed("TestB", 5)+passed("TestC/x", 4)+passed("TestC/y", 4)+passed("TestC", 0))
	want := mustParse(t, passed("TestC", 8)+passed("TestB", 5))
	if got := all.slowest(2); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestDeclaredTests(t *testing.T) {
	tests, err := declaredTests(".")
	here := module + "cmd/wakefs/dist/internal/report"
	if err != nil || !slices.Contains(tests, testID{here, t.Name()}) || slices.Contains(tests, testID{here, "passed"}) {
		t.Errorf("%v, %v", tests, err)
	}
}

func TestSkipsAreCountedByReason(t *testing.T) {
	all := mustParse(t, passed("TestA", 1)+
		skipped("TestB", "needs root")+
		strings.Replace(skipped("TestC/x", "needs root"), "a_test.go:1", "b_test.go:22", 1)+
		skipped("TestD", "needs FUSE (open /dev/fuse: permission denied)")+
		skipped("TestE", "slow: runs without -short")+
		skipped("TestF", "the race detector allocates")+
		skipped("TestG", "no cgroup: read-only"))

	want := "Skipped:\n" +
		"  2 tests need root\n" +
		"  2 tests: slow, so left to `make test-all`\n" +
		"  1 test needs FUSE (open /dev/fuse: permission denied)\n" +
		"  1 test: no cgroup: read-only\n"
	if got := all.summarizeSkips(); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
	if got := mustParse(t, passed("TestA", 1)).summarizeSkips(); got != "" {
		t.Errorf("without skips: %q", got)
	}
}

package e2e

import (
	"fmt"
	"testing"
)

// A large file has its name while cp writes it. The function takes its head away, so a call that
// comes too early is the only one.
func TestCopiedMateIsWhole(t *testing.T) {
	const size = 20 << 20
	n := startNode(t)
	n.deploy("pair", scriptOf("//wake:on ready /in/*.a\n//wake:needs {stem}.b", one, `
	info, err := c.Stat("/in/x.b")
	if err != nil {
		return err
	}
	if err := c.Remove(e.Path); err != nil {
		return err
	}
	return c.WriteFile("/size", []byte(fmt.Sprint(info.Size())))`))

	n.script("mkdir mnt/in; echo >mnt/in/x.a; head -c %d /dev/urandom >x.b", size)
	n.shows("function waiting pair", `it waits for "/in/x.b" to arrive`)

	n.ok("cp", n.path("../x.b"), "wakefs:/in/x.b")
	n.expect("size", fmt.Sprint(size))
}

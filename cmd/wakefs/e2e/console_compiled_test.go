package e2e

import (
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestConsoleOpensCompiled opens the pages that read a function's files. Its build is larger than a
// source may be.
func TestConsoleOpensCompiled(t *testing.T) {
	n := startNode(t, "--allow-run-files", "--web", testkit.Addr(t))
	n.copyGreeter(n.buildGreeter("v1"))
	b := newBrowser(t)
	b.logIn(n)

	b.open("/functions/g/values")
	b.see("form", "What to say.")
	b.open("/functions/g/edit")
	b.await(`document.querySelector("#text")?.value.includes("//wake:compiled")`)
	b.open("/login") // any other page would report that the node is gone
}

package e2e

import (
	"os/exec"
	"testing"
)

// TestUndoOpensNothing asks the kernel what a guest may do with the files that an undo returns.
func TestUndoOpensNothing(t *testing.T) {
	needRoot(t)
	if _, err := exec.LookPath("setfacl"); err != nil {
		t.Skipf("%v; run make programs", err)
	}
	n := startNode(t)
	n.ok("history", "on", "--min-age", "0s")
	const asGuest = "setpriv --reuid 71002 --regid 71002 --clear-groups "
	n.prints(`mkdir -m 700 team; setfacl -m u:71002:rwx,d:u:71002:rwx team
		mkdir team/sub; echo shared > team/sub/f; rm -r team/sub
		setfacl -Rm u:71002:rX,d:u:71002:rX team`, "")
	n.ok("undo", "/team", "--since", "1h")
	n.prints(asGuest+`sh -c 'cat team/sub/f
		test -w team/sub/f || echo no write
		touch team/sub/g 2>/dev/null || echo no file'`,
		"shared\nno write\nno file\n")

	n.prints(`mkdir pub; mkdir -m 700 priv; mkdir priv/d
		echo a > pub/a; echo b > priv/b; mv pub/a priv/b; echo secret >> priv/b
		echo secret > priv/d/c; rm priv/d/c; mv priv/d pub`, "")
	n.says(exitFailed, []string{"undo", "/priv", "--since", "1h", "--overwritten"}, "2 changes left alone")
	n.prints(asGuest+"ls -R pub", "pub:\nd\n\npub/d:\n")
}

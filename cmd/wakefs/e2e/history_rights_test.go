package e2e

import (
	"os/exec"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestUndoOpensNothing asks the kernel what a guest may do with the files that an undo returns.
func TestUndoOpensNothing(t *testing.T) {
	testkit.NeedRoot(t)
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
	n.says(exitOK, []string{"undo", "/priv", "--since", "1h", "--overwritten"},
		"narrow  /pub/a: ", "narrow  /pub/d/c: ", "2 changes undone")
	n.prints(asGuest+"find pub -type f ! -readable | sort", "pub/a\npub/d/c\n")
}

// Files that were copied in, as from a backup, have the IDs of users who are unknown here.
func TestNewUserGetsNoIDOfAFile(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	n.prints("mkdir theirs; chown 70000:70001 theirs", "")
	user := jsonOf[admin.User](n, "user", "add", "intern", "--group", "students")
	if want := []uint32{70002, 70003}; user.UID != want[0] || !slices.Equal(user.GIDs, want) {
		t.Errorf("the user is %d in %v, want %v", user.UID, user.GIDs, want)
	}
}

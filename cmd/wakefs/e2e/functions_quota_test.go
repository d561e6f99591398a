package e2e

import (
	"os"
	"testing"
)

// TestFunctionMovesFolderOutOfQuota compares what the kernel says of a folder before and after.
func TestFunctionMovesFolderOutOfQuota(t *testing.T) {
	n := startNode(t)
	n.script(`cd mnt; mkdir -p lab/run/raw/empty lab/limited archive
		head -c 700K /dev/urandom > lab/run/raw/data
		ln -s raw/data lab/run/link
		touch lab/limited/data
		chmod 2750 lab/run/raw`)
	if os.Geteuid() == 0 {
		n.script("chown -R 1500:1600 mnt/lab/run/raw")
	}
	n.ok("quota", "add", "/lab", "1MiB")
	n.ok("quota", "add", "/lab/limited", "1MiB")

	const list = `find %s -printf '%%P %%y %%m %%U:%%G %%T@ %%l\n' | sort`
	n.script(list+" > before; cp mnt/lab/run/raw/data twin", "mnt/lab/run")
	n.deploy("move", scriptOf("//wake:on ready /move/*\n//wake:attempts 1", one,
		`return c.Rename("/lab/"+e.Name, "/archive/"+e.Name)`))
	n.write("move/run", "")
	n.write("move/limited", "")
	n.ok("function", "wait")

	n.script(list+" | diff before -", "mnt/archive/run")
	n.script("cmp twin mnt/archive/run/link; test ! -e mnt/lab/run; test -e mnt/archive/limited/data")
	n.script("cp twin mnt/lab/next") // the quota has room again
	n.shows("quota list", "/archive/limited")

	// An undo moves the folders back, and their quota counts them again.
	n.script("rm mnt/lab/next")
	n.ok("undo", "/archive", "--since", "1h", "--calls")
	n.script("cmp twin mnt/lab/run/link; test -e mnt/lab/limited/data; test ! -e mnt/archive/run")
	n.script("if cp twin mnt/lab/next; then exit 1; fi")
	n.stop()
}

// TestFailedMoveBetweenQuotasMovesNothing has a function that ignores the error of a move whose
// target has room for only the first file.
func TestFailedMoveBetweenQuotasMovesNothing(t *testing.T) {
	n := startNode(t)
	n.script(`cd mnt; mkdir -p lab/run small
		head -c 700K /dev/urandom > lab/run/a
		cp lab/run/a lab/run/b`)
	n.ok("quota", "add", "/small", "1MiB")

	n.deploy("move", scriptOf("//wake:on ready /move/*\n//wake:attempts 1", one,
		`c.Logf("result: %v", c.Rename("/lab/run", "/small/run"))
		return nil`))
	n.write("move/now", "")
	n.ok("function", "wait")

	n.script("cmp mnt/lab/run/a mnt/lab/run/b; test ! -e mnt/small/run")
	n.shows("function logs move", "quota exceeded")
	n.stop()
}

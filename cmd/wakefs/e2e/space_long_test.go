//go:build databases

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// These tests run real programs that overwrite in place, on disks of twice their data's size. The
// programs' own checks are the judge.

// startTightNode starts a node with room for about 1 GiB, and returns how long to load it.
func startTightNode(t *testing.T) (*testNode, time.Duration) {
	testkit.NeedRoot(t)
	n := newNode(t)
	n.giveSmallDisks(3, 560)
	n.start()
	size, _ := n.df()
	t.Logf("df shows %d MiB", size>>20)
	return n, time.Duration(envInt(t, "WAKEFS_MINUTES", 20)) * time.Minute
}

func TestPostgres(t *testing.T) {
	n, length := startTightNode(t)
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin")
	if err != nil || len(found) == 0 {
		t.Fatal("PostgreSQL is missing; `make databases` installs it")
	}
	if err := os.Chmod(n.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	n.script("install -d -o postgres -m 700 mnt/pg socket")
	as := fmt.Sprintf("setpriv --reuid postgres --regid postgres --init-groups env PGHOST=%s/socket PGDATA=%s %s/",
		n.dir, n.path("pg"), found[0])
	n.script("%sinitdb --data-checksums", as)
	n.script(`%spg_ctl start -w -t 600 -l socket/log -o "-h '' -k $PWD/socket -c max_wal_size=160MB -c shared_buffers=32MB"`, as)
	abort := exec.Command("bash", "-c", as+"pg_ctl stop -m immediate")
	t.Cleanup(func() { _ = abort.Run() }) // if it still runs
	n.script("%spgbench -q -i -s 20 postgres", as)
	t.Log(n.script("%spgbench -c 4 -T %.0f postgres", as, length.Seconds()))
	t.Log(n.script("du -sh mnt/pg; df -h mnt"))

	sums := n.script(`%spsql -Atc "select sum(abalance) from pgbench_accounts union select sum(tbalance) from pgbench_tellers
		union select sum(bbalance) from pgbench_branches union select sum(delta) from pgbench_history"`, as)
	if strings.Contains(sums, "\n") {
		t.Errorf("the books do not balance:\n%s", sums)
	}
	n.script("%spg_amcheck --install-missing --heapallindexed postgres", as)
	n.script("%spg_ctl stop -w -t 600", as)
	n.stop()
	n.start()
	n.script("%spg_checksums --check", as)
	n.ok("fsck")
}

func TestFileSystemImage(t *testing.T) {
	n, length := startTightNode(t)
	n.script("truncate -s 512M mnt/image; mkfs.ext4 -q mnt/image; mkdir inner; mount -o loop mnt/image inner")
	t.Cleanup(func() { _ = exec.Command("umount", n.dir+"/inner").Run() }) // if it is still mounted
	const fio = "fio --name f --directory inner --size 420M --rw randwrite --bsrange 4k-256k --direct 1 --fsync 256 " +
		"--verify crc32c --verify_fatal 1 --verify_state_save 0 --minimal --randseed %d"
	passes := 0
	for end := time.Now().Add(length); time.Now().Before(end); {
		passes++
		n.script(fio, passes)
	}
	t.Logf("%d passes over 420 MiB\n%s", passes, n.script("df -h mnt"))
	n.script("umount inner")
	n.stop()
	n.start()
	n.script("e2fsck -fn mnt/image; mount -o loop mnt/image inner")
	n.script(fio+" --verify_only", passes)
	n.script("umount inner")
	n.ok("fsck")
}

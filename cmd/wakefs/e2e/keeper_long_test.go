//go:build survive

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/bench/sqliteload"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/posixtest"
)

// crashing starts a node of whose processes three in four kill themselves at a kept.CrashPoint,
// often one of the takeover. The test kills the others.
func crashing(n *testNode) *keptNode {
	random := rand.New(rand.NewPCG(testkit.Seed(n.t), 1))
	var points strings.Builder
	for range 2500 {
		fmt.Fprintf(&points, "0\n%d\n%d\n%d\n", 1+random.IntN(20000), 1+random.IntN(300), 1+random.IntN(3000))
	}
	return n.keepCrashing(points.String())
}

func TestCrashesOfNode(t *testing.T) {
	surviveKills(t, envInt(t, "WAKEFS_KILLS", 1000), crashing(newNode(t)))
}

func TestCrashesOfRemoteMount(t *testing.T) {
	n := startNode(t)
	surviveKills(t, envInt(t, "WAKEFS_KILLS", 1000), crashing(n.newMount()))
	n.ok("fsck")
}

func TestCrashesOfThreeNodes(t *testing.T) {
	surviveKills(t, envInt(t, "WAKEFS_KILLS", 1000), threeKeptNodes(t, crashing)...)
}

func TestPosixThroughKills(t *testing.T) {
	k := newNode(t, "--suid").keep()
	k.must(os.Mkdir(k.path("suite"), 0o755))
	k.underKills(func() {
		t.Run("suite", func(t *testing.T) { posixtest.Run(t, k.path("suite"), posixtest.Options{Slow: true}) })
	})
	k.ok("fsck")
}

func TestSQLiteThroughKills(t *testing.T) {
	k := newNode(t).keep()
	db, acks := k.path("test.db"), t.TempDir()
	load, err := sqliteload.Start(t.Context(), sqliteload.Options{DB: db, AckDir: acks, Processes: 4})
	k.must(err)
	k.underKills(func() {
		for kills := range 30 {
			testkit.Until(t, "the next kill", func() bool { return k.kills() > kills })
		}
	})
	k.must(load.Stop())
	sum, err := sqliteload.Verify(t.Context(), db, acks)
	if err != nil || sum.Acked == 0 {
		t.Errorf("%d rows were acknowledged: %v", sum.Acked, err)
	}
	k.ok("fsck")
}

func TestGitThroughKills(t *testing.T) {
	source, err := filepath.Abs("../../..")
	k := newNode(t).keep()
	k.must(err)
	k.underKills(func() {
		for k.kills() < 30 {
			changed := k.script(`git clone -q --no-local '%s' mnt/clone && cd mnt/clone &&
				git fsck --no-dangling && rm .git/index && git reset -q && git status --porcelain && rm -r ../clone`, source)
			if changed != "" {
				t.Fatal(changed)
			}
		}
	})
	k.ok("fsck")
}

func TestPostgresThroughKills(t *testing.T) {
	k := newNode(t).keep()
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin")
	if err != nil || len(found) == 0 {
		t.Fatal("PostgreSQL is missing; `make survive` installs it")
	}
	k.script("chmod 755 . && install -d -o postgres -m 700 mnt/pg socket")
	as := fmt.Sprintf("setpriv --reuid postgres --regid postgres --init-groups env PGHOST=%s/socket PGDATA=%s %s/",
		k.dir, k.path("pg"), found[0])
	// if it still runs
	t.Cleanup(func() { _ = exec.Command("bash", "-c", as+"pg_ctl stop -m immediate").Run() })
	k.underKills(func() {
		k.script("%sinitdb --data-checksums", as)
		k.script(`%spg_ctl start -w -t 600 -l socket/log -o "-h '' -k $PWD/socket -c shared_buffers=4MB"`, as)
		k.script("%spgbench -q -i -s 2 postgres && %[1]spgbench -c 4 -T 30 postgres", as)
		sums := k.script(`%spsql -Atc "select sum(abalance) from pgbench_accounts union select sum(delta) from pgbench_history"`, as)
		if strings.Contains(sums, "\n") {
			t.Errorf("the books do not balance:\n%s", sums)
		}
		k.script("%spg_ctl stop -w -t 600 && %[1]spg_checksums && ! grep -E 'ERROR|PANIC|could not' socket/log", as)
	})
	k.ok("fsck")
}

// underKills calls work, and meanwhile kills each process at a random time after it is ready. That
// time grows with the time that a start takes, so that work proceeds on any machine.
func (k *keptNode) underKills(work func()) {
	random := rand.New(rand.NewPCG(testkit.Seed(k.t), 0))
	stop, stopped := make(chan struct{}), make(chan struct{})
	before, last := k.kills(), 0
	go func() {
		defer close(stopped)
		for next := 10 * time.Millisecond; ; {
			select {
			case <-stop:
				return
			case <-time.After(next):
			}
			last = k.signal(syscall.SIGKILL)
			killed := time.Now()
			for !k.replaced(last) && time.Since(killed) < timeout {
				time.Sleep(10 * time.Millisecond)
			}
			next = time.Duration((2 + 4*random.Float64()) * float64(time.Since(killed)))
		}
	}()
	defer func() {
		close(stop)
		<-stopped
		k.t.Logf("%d kills", k.kills()-before)
	}()
	work()
}

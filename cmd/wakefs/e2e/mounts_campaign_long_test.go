//go:build mounts

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/e2e/internal/mounts"
	"github.com/wakefs/wakefs/fs/testkit"
)

// mixedReleases says which servers run the earlier release, if there is one. A cluster's seed
// selects the row.
var mixedReleases = [][mounts.Count]bool{
	{},
	{mounts.Remote: true},
	{},
	{0: true, mounts.Remote: true},
	{},
	{0: true, 1: true},
}

// clustersPerCPU leaves the processors some idle time. With six they have none, so that any other
// load makes all clusters miss their timeouts at once.
const clustersPerCPU = 4

// TestMountsCampaign spreads random faults over independent clusters, since most of a fault is
// waiting. Each cluster has a seed of its own, which fixes all that the test chooses.
func TestMountsCampaign(t *testing.T) {
	faults := envInt(t, "WAKEFS_FAULTS", 500)
	clusters := min(envInt(t, "WAKEFS_CLUSTERS", clustersPerCPU*runtime.NumCPU()), faults)
	firstSeed := testkit.Seed(t)
	earlier := os.Getenv("WAKEFS_EARLIER_BIN")
	var (
		running  sync.WaitGroup
		starting sync.Mutex // a start needs much more CPU than the faults do

		mu       sync.Mutex
		judged   int
		verdicts []mounts.Verdict
	)
	for i := range clusters {
		config := mounts.Config{Seed: firstSeed + uint64(i), Timed: true}
		if earlier != "" {
			config.Earlier = mixedReleases[config.Seed%uint64(len(mixedReleases))]
		}
		share := (faults + i) / clusters
		running.Go(func() {
			t.Run(fmt.Sprint("seed", config.Seed), func(t *testing.T) {
				starting.Lock()
				started := sync.OnceFunc(starting.Unlock)
				defer started()
				t.Logf("%d faults; on the earlier release: %v", share, config.Earlier)
				result := startMountCampaign(t, config, earlier).runRandom(share, started)
				mu.Lock()
				defer mu.Unlock()
				judged += share
				verdicts = append(verdicts, result...)
			})
		})
	}
	running.Wait()
	logVerdicts(t, judged, verdicts)
}

// runRandom calls started before the first fault. Every fourth seed also runs PostgreSQL.
func (c *mountCampaign) runRandom(faults int, started func()) []mounts.Verdict {
	var database *campaignPostgres
	if c.config.Seed%4 == 0 {
		database = startCampaignPostgres(c.servers[0].testNode)
		c.config.Postgres = strings.Fields(database.prefix + "psql")
	}
	c.startWorkers()
	started()
	for _, f := range randomMountFaults(c.config.Seed, faults) {
		c.inject(f)
	}
	fresh := c.stopWorkers()
	if database != nil {
		database.recoverAndDump(fresh, c.config.Final(mounts.PostgresRows))
	}
	return c.judge()
}

// randomMountFaults returns faults of which each four have every length, and each 16 every
// combination of kind and length. All clusters therefore take about the same time.
func randomMountFaults(seed uint64, count int) []mountFault {
	random := rand.New(rand.NewPCG(seed, 0))
	kinds := []mountFaultKind{faultFreeze, faultKill, faultRestart, faultPartition}
	lengths := []time.Duration{time.Second, 5 * time.Second, 20 * time.Second, 45 * time.Second}
	roles := []mountRole{roleLeader, roleLeader, roleLeader, roleFollower, roleRemote}
	firstKind := random.Perm(len(kinds))
	var faults []mountFault
	for turn := 0; len(faults) < count; turn++ {
		for _, i := range random.Perm(len(lengths)) {
			f := mountFault{kind: kinds[(firstKind[i]+turn)%len(kinds)], length: lengths[i]}
			f.hold = random.IntN(4) > 0
			f.victim = roles[random.IntN(len(roles))]
			f.election = f.victim == roleRemote && random.IntN(2) == 0
			f.striker = f.victim
			if random.IntN(2) == 0 {
				f.striker = roles[random.IntN(len(roles))]
			}
			faults = append(faults, f)
		}
	}
	return faults[:count]
}

// campaignPostgres is a server whose data is on a node's mount. It listens only on a Unix socket.
type campaignPostgres struct {
	node   *testNode
	prefix string // runs the program of PostgreSQL whose name follows
}

func startCampaignPostgres(n *testNode) *campaignPostgres {
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin")
	if err != nil || len(found) == 0 {
		n.t.Fatal("PostgreSQL is missing; `make mounts` installs it")
	}
	p := &campaignPostgres{node: n}
	p.prefix = fmt.Sprintf("setpriv --reuid postgres --regid postgres --init-groups env -C %s PGHOST=%[1]s %s/",
		filepath.Join(n.dir, "postgres"), found[0])
	n.script("chmod 755 . && install -d -o postgres -m 700 postgres")
	n.script("%sinitdb --data-checksums --no-sync --wal-segsize 1 new && cp -a postgres/new mnt/pg", p.prefix)
	p.start(n)
	n.script("%spsql -c 'create table steps(token text primary key)'", p.prefix)
	return p
}

func (p *campaignPostgres) start(on *testNode) {
	p.node.script(`%spg_ctl start -D %s -w -t 600 -l log -o "-h '' -k $PWD/postgres -c shared_buffers=4MB`+
		` -c checkpoint_timeout=30 -c external_pid_file=$PWD/postgres/pid"`, p.prefix, on.path("pg"))
	p.node.t.Cleanup(func() {
		// pg_ctl would wait for a mount that is paused. The file is gone if the server has stopped.
		_ = exec.Command("sh", "-c", `kill -QUIT $(cat "$0"/postgres/pid)`, p.node.dir).Run()
	})
}

// recoverAndDump stops the server without a checkpoint, and reads its rows through another mount.
func (p *campaignPostgres) recoverAndDump(other *testNode, file string) {
	n := p.node
	n.script("%spg_ctl stop -D %s -w -t 600 -m immediate && chmod 755 %s", p.prefix, n.path("pg"), other.dir)
	p.start(other)
	n.script("%spsql -Atc 'select token from steps' >%s", p.prefix, file)
	n.script("%spg_ctl stop -D %s -w -t 600 && %[1]spg_checksums %[2]s", p.prefix, other.path("pg"))
	n.script("! grep -E 'ERROR|PANIC|could not' postgres/log")
}

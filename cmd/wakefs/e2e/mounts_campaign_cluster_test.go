package e2e

import (
	"fmt"
	"maps"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/e2e/internal/mounts"
	"github.com/wakefs/wakefs/fs/testkit"
)

// mountCampaign is three nodes and a remote mount, each with a keeper, a network namespace and
// agents. The test's own process opens no file on the mounts once the faults have begun, so it can
// run several campaigns at once.
type mountCampaign struct {
	t       *testing.T
	config  mounts.Config
	bridge  *bridge
	servers []*keptNode
	agents  []*rpc.Client
	faults  int
	outages []mounts.Outage
	exits   [mounts.Count]int // how often a fault has ended each server
}

// startMountCampaign starts the servers. Those that config.Earlier names run the program earlier.
func startMountCampaign(t *testing.T, config mounts.Config, earlier string) *mountCampaign {
	testkit.NeedRoot(t)
	c := &mountCampaign{t: t, config: config, bridge: newBridge(t)}
	dir, err := os.MkdirTemp("", "wakefs-mounts-")
	succeed(t, err)
	c.config.Dir = dir
	c.config.Patience = timeout
	t.Cleanup(c.keepEvidence)
	for i := range mounts.Agents {
		c.startAgent(i)
	}
	for i := range mounts.Count {
		n := c.newServer(i)
		if config.Earlier[i] {
			n.bin = earlier
		}
		c.servers = append(c.servers, n.keep("--timeout", "1h"))
		c.config.Mounts[i] = n.mnt
	}
	first := c.servers[0]
	first.spread(mounts.Remote)
	first.allVote()
	first.deploy("archive", mounts.Archiver)
	first.must(os.Mkdir(first.path(mounts.Limited), 0o755))
	first.ok("quota", "add", "/"+mounts.Limited, fmt.Sprint(mounts.QuotaSize>>20, "MiB"))
	return c
}

// newServer returns a node, or from mounts.Remote on a remote mount, that is not running yet.
func (c *mountCampaign) newServer(number int) *testNode {
	ns, address := c.bridge.attach(number)
	n := newNode(c.t, "--disks", "1", "--listen", address+":7400")
	n.net = ns
	if number == 0 {
		return n
	}
	first := c.servers[0]
	if number < mounts.Remote {
		token := strings.TrimSpace(first.ok("token", "add", "--role", "node"))
		n.flags = append(n.flags, "--join", first.listen(), "--token", token)
		return n
	}
	token := strings.TrimSpace(first.ok("token", "add", "--all-files"))
	n.at = first.listen()
	n.flags = []string{"--state", n.data, "--token", token, "--write-buffers", fmt.Sprint(mounts.WriteBuffers>>20, "MiB")}
	return n
}

// startAgent must precede the start of the servers. The agent is then killed after its mount has
// ended, when no system call can keep it alive.
func (c *mountCampaign) startAgent(number int) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	succeed(c.t, err)
	theirs := os.NewFile(uintptr(pair[0]), "the agent's socket")
	defer theirs.Close()
	cmd := exec.Command("/proc/self/exe")
	// The signals that preempt goroutines would interrupt system calls.
	cmd.Env = append(os.Environ(), fmt.Sprint(mounts.AgentVariable, "=", number), "GODEBUG=asyncpreemptoff=1")
	cmd.Stdin = theirs
	cmd.Stderr = os.Stderr
	succeed(c.t, cmd.Start())
	agent := rpc.NewClient(os.NewFile(uintptr(pair[1]), "the socket to an agent"))
	c.agents = append(c.agents, agent)
	c.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()         // it was killed
		succeed(c.t, agent.Close())
	})
}

// agentsOf returns the agents of a mount, and all others.
func (c *mountCampaign) agentsOf(mount int) (own, others []*rpc.Client) {
	for i, agent := range c.agents {
		if i%mounts.Count == mount {
			own = append(own, agent)
		} else {
			others = append(others, agent)
		}
	}
	return own, others
}

// call calls a method of mounts.Agent on the agents at once, and waits for all.
func (c *mountCampaign) call(method string, argument any, agents ...*rpc.Client) {
	c.t.Helper()
	var calls []*rpc.Call
	for _, agent := range agents {
		calls = append(calls, agent.Go("Agent."+method, argument, new(mounts.None), nil))
	}
	deadline := time.After(timeout + time.Minute) // an agent that gives up by itself can say why
	for i, call := range calls {
		mount := slices.Index(c.agents, agents[i]) % mounts.Count
		select {
		case <-call.Done:
		case <-deadline:
			c.t.Fatalf("%s on mount %d does not return", method, mount)
		}
		if call.Error != nil {
			c.t.Fatalf("%s on mount %d: %v", method, mount, call.Error)
		}
	}
}

func (c *mountCampaign) startWorkers() {
	c.call("Configure", &c.config, c.agents...)
	c.call("Prepare", mounts.None{}, c.agents[0])
	c.call("Open", mounts.None{}, c.agents...)
	c.call("Start", mounts.None{}, c.agents...)
	c.call("OverrunQuota", mounts.None{}, c.agents[:mounts.Count]...)
	c.call("AwaitSteps", mounts.Now(), c.agents...)
}

// stopWorkers copies the final files through a new mount, which has nothing cached, and returns it.
func (c *mountCampaign) stopWorkers() *testNode {
	c.call("Stop", mounts.None{}, c.agents...)
	c.call("ReadLogs", mounts.None{}, c.agents...)
	c.call("AwaitArchives", mounts.None{}, c.agents[0])
	fresh := c.newServer(mounts.Count)
	fresh.start()
	c.servers[0].script("cp -r --preserve=mode '%s' '%s'", fresh.path(mounts.Shared), c.config.Final())
	return fresh
}

// judge fails the test for each broken promise.
func (c *mountCampaign) judge() []mounts.Verdict {
	for i, k := range c.servers {
		if exits := strings.Count(k.log.String(), "\nexited "); exits != c.exits[i] {
			c.t.Errorf("BROKEN: the server of mount %d has exited %d times, but was ended %d times", i, exits, c.exits[i])
		}
	}
	verdicts, err := mounts.Judge(&c.config, c.outages)
	succeed(c.t, err)
	for _, v := range verdicts {
		for _, promise := range slices.Sorted(maps.Keys(v.Broken)) {
			cases := v.Broken[promise]
			examples := strings.Join(cases[:min(len(cases), 4)], "\n")
			c.t.Errorf("BROKEN: %s: %s (cases: %d)\n%s", v.Workload, promise, len(cases), examples)
		}
	}
	return verdicts
}

// keepEvidence adds the servers' logs to the records of a failed test. It removes those of others.
func (c *mountCampaign) keepEvidence() {
	if !c.t.Failed() {
		succeed(c.t, os.RemoveAll(c.config.Dir))
		return
	}
	for i, k := range c.servers {
		name := filepath.Join(c.config.Dir, fmt.Sprintf("server%d.log", i))
		succeed(c.t, os.WriteFile(name, []byte(k.log.String()), 0o644))
	}
	c.t.Logf("the records, logs and final files are kept in %s", c.config.Dir)
}

// logVerdicts prints how much each workload has done.
func logVerdicts(t *testing.T, faults int, verdicts []mounts.Verdict) {
	acknowledged := make(map[string]int)
	excused := make(map[string]int)
	for _, v := range verdicts {
		acknowledged[v.Workload] += v.Acknowledged
		excused[v.Workload] += v.Excused
	}
	table := fmt.Sprintf("%-20s %12s %s", "workload", "acknowledged", "failed with a lost lock")
	for _, name := range slices.Sorted(maps.Keys(acknowledged)) {
		table += fmt.Sprintf("\n%-20s %12d %d", name, acknowledged[name], excused[name])
	}
	t.Logf("%d faults were judged\n%s", faults, table)
}

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// passOnScript moves each file on, so that a second fetch would be a second delivery. It also
// leaves a file for each call.
const passOnScript = `//wake:on ready /inbox/**
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	if err := c.WriteFile("/calls/"+c.Key(), []byte(e.Name+"\n")); err != nil {
		return err
	}
	return c.Rename(e.Path, "/results/"+e.Name)
}
`

// How often a batch logs in. fetch lists, copies and looks again, and then looks, renames, reads,
// deletes and cleans up. deliver looks for earlier attempts, uploads, renames, and cleans up.
const (
	fetchLogins   = 8
	deliverLogins = 4
)

// A conveyor takes files from a share through a function to an SFTP server.
type conveyor struct {
	t        *testing.T
	nodes    []*testNode
	nas, erp *fileServer
	made     []string // the names of all files so far
}

func newConveyor(t *testing.T, nodes ...*testNode) *conveyor {
	w := &conveyor{t: t, nodes: nodes, nas: startSamba(t), erp: startSFTP(t)}
	n := nodes[0]
	n.deploy("passon", passOnScript)
	w.nas.write("archive/in/x.tmp", "it stays")
	w.nas.install(n, "fetch", "fetch", "From=archive/in", "Mode=move", "Timeout=4s") // rclone may hang
	w.erp.install(n, "deliver", "deliver", "To=import", "Timeout=4s")
	for _, other := range nodes[1:] {
		other.ok("function", "allow", "fetch", "--yes")
		other.ok("function", "allow", "deliver", "--yes")
	}
	return w
}

// round sends some files. In one login of a server it kills that server at a packet, or for packet
// 0 the leader at the login's end, which is just before a commit or between two commands of a step.
func (w *conveyor) round(s *fileServer, login, packet int) {
	t, n := w.t, w.nodes[0]
	what := fmt.Sprintf("%s, login %d, packet %d", s.settings[0], login, packet)
	var want []string
	for _, size := range []int{0, 300, 300_000} {
		name := fmt.Sprint("file", len(w.made))
		content := strings.Repeat(name, size/len(name))
		w.nas.write("archive/in/"+name, content)
		w.made = append(w.made, name)
		want = append(want, takenLine(name, content))
	}
	fetch := transfer{n, "fetch"}
	fetch.once()

	struck := make(chan struct{}, 1)
	leader := w.nodes[0]
	if len(w.nodes) > 1 {
		leader = n.leader(w.nodes...)
	}
	process := leader.cmd.Process
	s.arm(login, packet, func() {
		if packet == 0 {
			_ = process.Kill() // it is running
		} else {
			s.set(serverUp)
		}
		struck <- struct{}{}
	})
	n.run("function", "run", "fetch") // the node may be killed before it responds
	n.eventually(what, func() error {
		if len(struck) == 0 {
			return os.ErrDeadlineExceeded
		}
		return nil
	})

	// The importer takes what it sees, before wakefs can learn that it has arrived.
	if packet == 0 {
		leader.kill()
	}
	got := takeAll(t, w.erp.path("import"))
	if packet == 0 {
		leader.start()
	}
	n.eventually(what, func() error { // as the schedules would
		for _, args := range [][]string{{"run", "fetch"}, {"wait"}, {"run", "deliver"}, {"wait"}} {
			if _, stderr, code := n.run(append([]string{"function"}, args...)...); code != exitOK {
				return fmt.Errorf("exit %d: %s", code, stderr) // there may be an election
			}
		}
		if left := w.nas.shell("find files/archive/in -type f -printf '%%P '"); strings.TrimSpace(left) != "x.tmp" {
			return fmt.Errorf("the share still has %s", left)
		}
		return nil
	})

	got = append(got, takeAll(t, w.erp.path("import"))...)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Fatalf("%s: the importer has got\n%q, want\n%q", what, got, want)
	}
}

func (w *conveyor) check() {
	n := w.nodes[0]
	calls := strings.Fields(n.script("cat mnt/calls/*"))
	slices.Sort(calls)
	slices.Sort(w.made)
	if !slices.Equal(calls, w.made) {
		w.t.Errorf("the function was called for\n%q, want\n%q", calls, w.made)
	}
	if left := w.erp.shell("ls -A files/import") + n.script("ls -A mnt/inbox"); left != "" {
		w.t.Errorf("these are left over: %s", left)
	}
	transfer{n, "fetch"}.wantProblem("")
	transfer{n, "deliver"}.wantProblem("")
}

// strikeEach has a round for each login. With every > 1 it leaves some out, which the seed chooses.
func (w *conveyor) strikeEach(every int) {
	random := testkit.Rand(w.t)
	turn := random.IntN(every)
	for _, s := range []*fileServer{w.nas, w.erp} {
		logins := fetchLogins
		if s == w.erp {
			logins = deliverLogins
		}
		for login := 1; login <= logins; login++ {
			turn++
			if turn%every == 0 {
				w.round(s, login, 0)
				w.round(s, login, 1+random.IntN(25))
			}
		}
	}
	w.check()
}

func TestShareToServer(t *testing.T) {
	newConveyor(t, startNode(t)).strikeEach(1)
}

func TestShareToServerInACluster(t *testing.T) {
	nodes, _ := threeNodesWithFiles(t, testkit.Addr(t))
	newConveyor(t, nodes...).strikeEach(envInt(t, "WAKEFS_EVERY", 3))
}

// The renames of a batch share the third login at an SFTP server.
func TestDeliverRenamesWithOneLogin(t *testing.T) {
	erp := startSFTP(t)
	n := startNode(t)
	d := erp.install(n, "deliver", "deliver", "To=import", "Timeout=4s")
	n.script("mkdir mnt/results")
	d.once()

	// deliver sends a file, and acts at one packet of that login. The importer takes it at once.
	deliver := func(packet int, act func()) (packets int) {
		t.Helper()
		name, login := fmt.Sprintf(`"Path": $(%d)`, packet), erp.loginCount()+3
		var taken []string
		erp.interleave(func() {
			taken = append(taken, takeAll(t, erp.path("import"))...)
			if erp.logins == login {
				packets++
			}
		})
		erp.arm(3, packet, act)
		n.write("results/"+name, "text")
		n.eventually("the file is delivered", func() error {
			n.run("function", "run", "deliver") // as the schedule would
			_, _, code := n.run("function", "files", "deliver", "--check")
			if state, err := d.stateOf(name); state != "done" || code != exitOK {
				return fmt.Errorf("it is %s: %v", state, err)
			}
			return nil
		})

		d.once()
		erp.interleave(nil)
		taken = append(taken, takeAll(t, erp.path("import"))...)
		if !slices.Equal(taken, []string{name + "=text"}) {
			t.Fatalf("packet %d: the importer has got %q", packet, taken)
		}
		return packets
	}

	packets, every := deliver(0, func() {}), envInt(t, "WAKEFS_EVERY", 10)
	for packet := 2 + testkit.Rand(t).IntN(every); packet <= packets; packet += every {
		deliver(packet, func() { erp.set(serverUp) })
	}

	// With a renamed witness, a crash would make the file that a scanner has taken count as sent.
	deliver(1, func() {
		attempt := strings.TrimSpace(erp.shell(`rm files/import/.wakefs-*/*/\"*; cd files/import/.wakefs-*/*; pwd`))
		erp.arm(0, 0, func() {
			if marks, _ := filepath.Glob(attempt + "/*.begun"); len(marks) > 0 {
				t.Errorf("the witness was renamed although a file is missing: %q", marks)
			}
		})
	})
}

package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// box simulates a machine, with its own network and a private view of the root directory.
type box struct {
	t      *testing.T
	dir    string // backs the box's /srv, /mnt, /disk1 and root
	holder *exec.Cmd
}

// newBox creates a box whose root directory is an overlay on this machine's.
func newBox(t *testing.T, wakefs string) *box {
	testkit.NeedRoot(t)
	b := &box{t: t, dir: t.TempDir()}
	b.holder = exec.Command("unshare", "--net", "--mount", "--propagation", "private", "sh", "-e", "-c", `
		cd "$0"
		mkdir layer srv mnt disk1 bin
		ln -s "$1" bin/wakefs
		mount -t tmpfs none layer
		mkdir layer/up layer/work layer/root
		mount -t overlay none -o "lowerdir=/,upperdir=$0/layer/up,workdir=$0/layer/work" layer/root
		mkdir -p layer/root/disk1
		for d in srv mnt disk1; do mount --bind $d layer/root/$d; done
		for d in dev proc sys; do mount --rbind /$d layer/root/$d; done
		mount --bind "$0" "layer/root$0"
		ip link set lo up
		echo made
		exec sleep infinity`, b.dir, wakefs)
	out, err := b.holder.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var errs bytes.Buffer
	b.holder.Stderr = &errs
	if err := b.holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.holder.Process.Kill(); _ = b.holder.Wait() })
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "made\n" {
		t.Skipf("this machine cannot make others: %s", errs.String())
	}
	return b
}

// pid returns the process that holds the box's namespaces.
func (b *box) pid() string { return strconv.Itoa(b.holder.Process.Pid) }

// command returns a shell command that runs in the box.
func (b *box) command(line string) *exec.Cmd {
	cmd := exec.Command("nsenter", "-t", b.pid(), "-n", "-m", "chroot", b.dir+"/layer/root", "sh", "-c", line)
	cmd.Env = append(os.Environ(), beWakefs+"=1", "PATH="+b.dir+"/bin:"+os.Getenv("PATH"))
	return cmd
}

func (b *box) run(line string) (string, error) {
	out, err := b.command(line).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return string(out), nil
}

func (b *box) ok(line string) string {
	b.t.Helper()
	out, err := b.run(line)
	if err != nil {
		b.t.Fatal(err)
	}
	return out
}

// up starts a node with a command line, and waits for "ready".
func (b *box) up(line string) {
	b.t.Helper()
	cmd, log := b.command("exec "+line), &logBuffer{}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		b.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	b.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-ended:
		case <-time.After(time.Minute): // others may be gone already
			_ = cmd.Process.Kill()
			<-ended
		}
		if b.t.Failed() {
			b.t.Logf("%s\n%s", line, log)
		}
	})
	testkit.Eventually(b.t, line, func() error {
		select {
		case <-ended:
			b.t.Fatalf("%s has ended:\n%s", line, log)
		default:
		}
		if !log.hasLine("ready") {
			return fmt.Errorf("not ready: %s", log)
		}
		return nil
	})
}

// bridgedBoxes creates boxes on one bridge, with addresses from 10.0.0.1. link runs a command in
// the bridge's namespace, where their ports are p0, p1 and so on.
func bridgedBoxes(t *testing.T, machines int) (boxes []*box, link func(format string, args ...any)) {
	t.Helper()
	testkit.NeedRoot(t) // only root can make networks
	wakefs := os.Getenv("WAKEFS_BIN")
	if wakefs == "" {
		wakefs = os.Args[0]
	}
	wakefs, err := filepath.Abs(wakefs)
	if err != nil {
		t.Fatal(err)
	}
	cable := newBox(t, wakefs)
	link = func(format string, args ...any) {
		t.Helper()
		if out, err := exec.Command("nsenter", "-t", cable.pid(), "-n", "sh", "-e", "-c",
			fmt.Sprintf(format, args...)).CombinedOutput(); err != nil {
			t.Skipf("this machine cannot make networks: %v: %s", err, out)
		}
	}
	link("ip link add br0 type bridge; ip link set br0 up")
	for i := range machines {
		b := newBox(t, wakefs)
		link("ip link add p%d type veth peer name eth0 netns %s; ip link set p%d master br0 up", i, b.pid(), i)
		b.ok(fmt.Sprintf("ip addr add 10.0.0.%d/24 dev eth0; ip link set eth0 up", i+1))
		boxes = append(boxes, b)
	}
	return boxes, link
}

// TestThreeMachines runs the commands for three machines in docs/INSTALL.md, then unplugs the
// first machine.
func TestThreeMachines(t *testing.T) {
	b, err := os.ReadFile("../../../docs/INSTALL.md")
	if err != nil {
		t.Fatal(err)
	}
	_, part, _ := strings.Cut(string(b), "## Three machines\n")
	part, _, _ = strings.Cut(part, "\n## ")
	typed := regexp.MustCompile(`(?m)^(box1|box2|any)\$ (.*)$`).FindAllStringSubmatch(part, -1)
	if len(typed) != 5 {
		t.Fatalf("the page has other commands than this test knows: %q", typed)
	}
	first, further := typed[0][2], typed[3][2]
	export := typed[1][2] + "; "
	token, list := export+typed[2][2], export+typed[4][2]

	boxes, link := bridgedBoxes(t, 3)
	boxes[0].up(first)
	for _, b := range boxes[1:] {
		given := strings.TrimSpace(boxes[0].ok(token))
		b.up(strings.Replace(further, "wakefs1.…", given, 1))
	}
	testkit.Eventually(t, "three vote", func() error {
		out, err := boxes[2].run(list)
		if err == nil && strings.Count(out, "votes")+strings.Count(out, "leads") != 3 {
			err = fmt.Errorf("%s", out)
		}
		return err
	})
	boxes[0].ok("echo hello > /mnt/wakefs/hello")
	if got := boxes[2].ok("cat /mnt/wakefs/hello"); got != "hello\n" {
		t.Errorf("the third machine has %q", got)
	}

	// Only the third loses its route to the second. It must keep writing, and the others must keep
	// using all disks.
	const write = "head -c 200000 /dev/urandom > /mnt/wakefs/apart%d && sha256sum < /mnt/wakefs/apart%d"
	boxes[2].ok(fmt.Sprintf(write, 0, 0)) // so that there is a connection
	boxes[2].ok("ip route add blackhole 10.0.0.2")
	for i := range 20 {
		sum := boxes[2].ok(fmt.Sprintf(write, i, i))
		if got := boxes[0].ok(fmt.Sprintf("sha256sum < /mnt/wakefs/apart%d", i)); got != sum {
			t.Errorf("what was written without the second machine is %s on the first, not %s", got, sum)
		}
		var st admin.Status
		if err := json.Unmarshal([]byte(boxes[0].ok("wakefs status --json --data /srv/wakefs")), &st); err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(st.Groups, func(g admin.Group) bool { return g.Writable && len(g.Members) == 3 }) {
			t.Errorf("a disk that one machine cannot reach is turned off for all: %+v", st.Groups)
		}
	}
	boxes[2].ok("ip route del blackhole 10.0.0.2")

	link("ip link set p0 down")
	for _, b := range boxes[1:] { // they block until one of them leads
		if got := b.ok("cat /mnt/wakefs/hello; echo more >> /mnt/wakefs/hello"); !strings.HasPrefix(got, "hello\n") {
			t.Errorf("without the first machine there is %q", got)
		}
	}
	link("ip link set p0 up")
	testkit.Eventually(t, "the first machine has caught up", func() error {
		got, err := boxes[0].run("cat /mnt/wakefs/hello")
		if err == nil && got != "hello\nmore\nmore\n" {
			err = fmt.Errorf("it has %q", got)
		}
		return err
	})
}

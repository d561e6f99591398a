package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// driveSection is the section of ACCESS.md that has the recipe for Samba.
const driveSection = "Samba and NFS"

// A drive is a mount that Samba shares as the manual says, with the ordinary user ada. It has a
// network of its own, and accounts that the machine does not know.
type drive struct {
	n    *testNode
	dir  string
	net  *netns
	env  []string
	smbd *exec.Cmd
}

// driveTools points the manual's commands at the drive's files, and types the passwords.
const driveTools = `
groupadd() { command groupadd --prefix "$HOME" "$@"; }
useradd() { command useradd --prefix "$HOME" --no-log-init "$@"; }
smbpasswd() { printf '%s\n' "$PASSWD" "$PASSWD" | command smbpasswd -s -c "$SMB_CONF_PATH" "$@"; }
`

// startDrive pastes the manual's recipe, and deploys publishScript for a folder that ada may write.
func startDrive(t *testing.T, n *testNode) *drive {
	testkit.NeedRoot(t) // as Samba and OpenSSH do
	base, found := newServer(t, "/usr/lib/*/libnss_wrapper.so", "/usr/sbin/smbd", "/usr/bin/smbclient",
		"/usr/lib/*/samba/vfs/fruit.so", "/usr/lib/python3/dist-packages/samba")
	d := &drive{n: n, dir: base.dir, net: newNetns(t), env: []string{
		"HOME=" + base.dir, "SMB_CONF_PATH=" + base.dir + "/.smb/smb.conf", "PASSWD=only-a-test",
		"LD_PRELOAD=" + found[0],
		"NSS_WRAPPER_PASSWD=" + base.dir + "/etc/passwd", "NSS_WRAPPER_GROUP=" + base.dir + "/etc/group",
	}}
	t.Cleanup(d.stop)
	for _, dir := range []string{d.dir, n.dir} {
		n.must(os.Chmod(dir, 0o755))
	}

	shell := n.shell(d.env...)
	paste := shownAs(func(line string) string {
		return d.inNetwork(shell, line)
	}, []string{"/mnt/wakefs", n.mnt}, nil)

	for _, b := range guideBlocks(t, "ACCESS.md") {
		switch {
		case b.section != driveSection:
		case b.lang == "ini":
			d.start(b.text)
		case b.lang == "console":
			for _, c := range consoleCommands(b) {
				typeIn(t, paste, c)
			}
		}
	}

	n.deployPublish()
	n.script("chgrp 2000 mnt/%s && chmod 775 mnt/%[1]s", watched)
	return d
}

func (d *drive) inNetwork(shell func(string) string, line string) (out string) {
	d.n.must(d.net.do(func() error {
		out = shell("PATH=$PATH:/usr/sbin" + driveTools + line)
		return nil
	}))
	return out
}

func (d *drive) start(recipe string) {
	config := "[global]\nload printers = no\ninterfaces = 127.0.0.1\nbind interfaces only = yes\n"
	for _, key := range []string{
		"private dir", "lock directory", "state directory", "cache directory", "pid directory", "ncalrpc dir",
	} {
		config += key + " = " + d.dir + "/state\n"
	}
	saveFiles(d.n.t, d.dir, map[string]string{
		".smb/smb.conf": config + strings.ReplaceAll(recipe, "/mnt/wakefs", d.n.mnt),
		"etc/passwd":    "root:x:0:0::/:/bin/false\nnobody:x:65534:65534::/:/bin/false\n",
		"etc/group":     "root:x:0:\nnogroup:x:65534:\n",
	})
	d.n.must(os.Mkdir(d.dir+"/state", 0o755))

	smbd := d.command("/usr/sbin/smbd", "--foreground", "--no-process-group", "--log-basename", d.dir)
	smbd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	d.n.must(d.net.do(smbd.Start))
	d.smbd = smbd

	d.n.eventually("Samba listens", func() error {
		return d.net.do(func() error {
			conn, err := net.Dial("tcp", "127.0.0.1:445")
			if err != nil {
				return err
			}
			return conn.Close()
		})
	})
}

// stop ends Samba as systemd does.
func (d *drive) stop() {
	if d.smbd == nil {
		return
	}

	_ = syscall.Kill(-d.smbd.Process.Pid, syscall.SIGTERM) // it may have ended
	_ = d.smbd.Wait()                                      // by that signal
	d.smbd = nil

	if d.n.t.Failed() {
		log, _ := os.ReadFile(filepath.Join(d.dir, "log.smbd")) // it may have none
		d.n.t.Logf("Samba's log:\n%s", log)
	}
}

func (d *drive) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = d.dir
	cmd.Env = append(os.Environ(), d.env...)
	return cmd
}

// run returns the output of a program that must succeed.
func (d *drive) run(program string, args ...string) string {
	d.n.t.Helper()
	var out logBuffer
	cmd := d.command(program, args...)
	cmd.Stdout = &out
	cmd.Stderr = &out
	if err := d.net.do(cmd.Run); err != nil {
		d.n.t.Fatalf("%s %q: %v\n%s", program, args, err, &out)
	}
	return out.String()
}

func (d *drive) smbclient(commands string) string {
	d.n.t.Helper()
	return d.run("smbclient", "//127.0.0.1/wakefs", "-U", "ada", "-c", commands)
}

// A driveClient is one connection, which runs the statements of testdata/smbsteps.py.
type driveClient struct {
	t       *testing.T
	cmd     *exec.Cmd
	steps   io.Writer
	replies *bufio.Scanner
	log     logBuffer
}

func (d *drive) connect() *driveClient {
	script, err := filepath.Abs("testdata/smbsteps.py")
	d.n.must(err)
	c := &driveClient{t: d.n.t, cmd: d.command("/usr/bin/python3", script, watched)}
	c.cmd.Stderr = &c.log

	c.steps, err = c.cmd.StdinPipe()
	d.n.must(err)
	replies, err := c.cmd.StdoutPipe()
	d.n.must(err)
	c.replies = bufio.NewScanner(replies)

	d.n.must(d.net.do(c.cmd.Start))
	c.t.Cleanup(c.kill)
	return c
}

func (c *driveClient) do(statements string) {
	c.t.Helper()
	_, err := fmt.Fprintln(c.steps, statements)
	for err == nil && c.replies.Scan() {
		if c.replies.Text() == "done" {
			return
		}
	}

	c.kill()
	c.t.Fatalf("%s has failed:\n%s", statements, &c.log)
}

// kill ends the connection without closing a file.
func (c *driveClient) kill() {
	_ = c.cmd.Process.Kill() // it may have ended
	_ = c.cmd.Wait()         // by that signal
}

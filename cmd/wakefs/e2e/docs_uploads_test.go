package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

const uploadsGuide = "UPLOADS.md"

// TestUploadLinksGuide pastes the guide's part about links.
func TestUploadLinksGuide(t *testing.T) {
	const shownID, shownSecret = "4kq7xw2m", "u5zr3hd6ncbe2ypvt7gfaw4slj"
	addr := testkit.Addr(t)
	n := startNode(t, "--web", addr)
	n.ok("user", "add", "ada")

	plain := keepingVariables(t, n.shell())
	names, secret := []string{"127.0.0.1:7480", addr}, ""
	newLink := regexp.MustCompile(`/drop/(\w+)-(\w+)`)
	shell := func(line string) string {
		out := shownAs(plain, names, []string{`\d{4}-\d\d-\d\d \d\d:\d\d`, "2027-01-14 09:30"})(line)
		if m := newLink.FindStringSubmatch(out); m != nil {
			secret = m[2]
			names = append(names, shownID, m[1], shownSecret, secret)
			out = strings.NewReplacer(m[1], shownID, secret, shownSecret).Replace(out)
		}
		return out
	}

	for _, b := range guideBlocks(t, uploadsGuide) {
		switch {
		case b.section != "Upload links":
		case b.lang == "console":
			for _, c := range consoleCommands(b) {
				typeIn(t, shell, c)
			}
		default:
			saveFiles(t, n.dir, map[string]string{b.note: b.text})
		}
	}
	if out := shell(`curl -sS -T scan.pdf $LINK/`); !strings.Contains(out, "was revoked") {
		t.Errorf("after its removal, the link responds %q", out)
	}

	n.stop()
	if log := n.log.String(); strings.Contains(log, secret) || !strings.Contains(log, "upload through a link") {
		t.Errorf("the log has the link's secret, or lacks its uploads:\n%s", log)
	}
}

// ftpWorld is a node and ProFTPD as the guide sets it up. The server and its clients are in a
// network namespace.
type ftpWorld struct {
	*testNode
	ns    *netns
	shell func(string) string
}

// TestProFTPDRecipe pastes the guide's recipe, and checks its table of interruptions.
func TestProFTPDRecipe(t *testing.T) {
	testkit.NeedRoot(t) // as ProFTPD does
	s, _ := newServer(t, "/usr/sbin/proftpd", "/usr/lib/proftpd/mod_sftp.so", "/usr/bin/sftp", "/usr/bin/curl")
	w := &ftpWorld{testNode: startNode(t), ns: newNetns(t)}
	succeed(t, os.Chmod(w.dir, 0o755))
	w.ok("watch", "/inbox/**", "--on", "ready", "--name", "arrivals", "--once")

	w.followRecipe(s)
	w.wantArrivals("partner/orders.csv", "scanner/scan.pdf")
	w.checkConfinement()
	w.checkInterruptions()
}

const ftpSenderOptions = "-F none -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o IdentityAgent=none"

func (w *ftpWorld) followRecipe(s *server) {
	t, etc := w.t, w.dir+"/etc"
	succeed(t, os.Mkdir(etc, 0o755))
	w.script("ssh-keygen -q -t ed25519 -N '' -f partner; echo %s >scanner.password; echo scan >scan.pdf", serverPassword)

	outside := w.testNode.shell()
	inside := func(line string) (out string) {
		line = strings.Replace(line, "sftp -q", "sftp -q "+ftpSenderOptions, 1)
		succeed(t, w.ns.do(func() error {
			out = outside(line)
			return nil
		}))
		return out
	}
	names := []string{"/etc/proftpd", etc, "/mnt/wakefs", w.mnt, "files.example.com", "127.0.0.1"}
	w.shell = shownAs(inside, names, nil)

	for _, b := range guideBlocks(t, uploadsGuide) {
		if b.lang == "proftpd" {
			ownFiles := fmt.Sprintf("PidFile %[1]s/pid\nScoreboardFile %[1]s/scoreboard\nDelayTable none\n", etc)
			ownFiles += "<Global>\nWtmpLog off\nTransferLog none\n</Global>\n"
			saveFiles(t, etc, map[string]string{"proftpd.conf": strings.NewReplacer(names...).Replace(b.text) + ownFiles})
		}
		if b.section != "SFTP and FTP" || b.lang != "console" {
			continue
		}

		for _, c := range consoleCommands(b) {
			if !strings.HasPrefix(c.typed, "systemctl ") {
				typeIn(t, w.shell, c)
				continue
			}
			w.launch(s.log, "proftpd --nodaemon -c "+etc+"/proftpd.conf")
			s.await("STARTUP", 1)
		}
	}
}

// launch starts a command in the namespace, in a process group that ends with the test.
func (w *ftpWorld) launch(out *logBuffer, line string) *os.Process {
	cmd := exec.Command("sh", "-c", "PATH=$PATH:/usr/sbin; exec "+line)
	cmd.Dir = w.dir
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	succeed(w.t, w.ns.do(cmd.Start))

	w.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // it may have ended
		_ = cmd.Wait()                                      // it was killed
	})
	return cmd.Process
}

// wantArrivals checks which files below /inbox have been ready since the last call.
func (w *ftpWorld) wantArrivals(want ...string) {
	w.t.Helper()
	var got []string
	w.eventually("the files arrive", func() error {
		for line := range strings.Lines(w.ok("watch", "/inbox/**", "--on", "ready", "--name", "arrivals", "--once")) {
			_, name, _ := strings.Cut(strings.TrimSpace(line[strings.LastIndex(line, " "):]), "/inbox/")
			got = append(got, name)
		}
		if len(got) < len(want) {
			return fmt.Errorf("only %q", got)
		}
		return nil
	})
	if !slices.Equal(got, want) {
		w.t.Errorf("%q have arrived, want %q", got, want)
	}
}

const (
	asPartner = "sftp -q -b - -i partner -P 2222 partner@127.0.0.1"
	asScanner = "curl -sS -u scanner:" + serverPassword
)

func (w *ftpWorld) checkConfinement() {
	for _, c := range []struct{ line, want string }{
		{"echo 'ls -1 /..' | " + asPartner, `^sftp> ls -1 /..\n\S*orders.csv\n$`},
		{"echo 'get ../scanner/scan.pdf taken' | " + asPartner, "not found"},
		{"echo 'ln -s /triggers link' | " + asPartner, "Permission denied"},
		{"echo ls | " + strings.Replace(asPartner, "partner@", "scanner@", 1), "Connection closed"},
		{asScanner + " -l --path-as-is ftp://127.0.0.1/../../", `^scan.pdf\n$`},
		{asScanner + " --path-as-is ftp://127.0.0.1/../partner/orders.csv", "denied you to change"},
		{"curl -sS -u 'partner:*' ftp://127.0.0.1/", "Access denied"},
	} {
		if out := w.shell(c.line); !regexp.MustCompile(c.want).MatchString(out) {
			w.t.Errorf("%s prints %q, want %q", c.line, out, c.want)
		}
	}
}

func (w *ftpWorld) checkInterruptions() {
	const size = 1 << 30 // which the clients take hours to send
	w.script("truncate -s %d large", size)
	slowSFTP := "sftp -q " + ftpSenderOptions + " -l 2000 -b batch -i partner -P 2222 partner@127.0.0.1"
	slowFTP := asScanner + " --limit-rate 250k -T large ftp://127.0.0.1/killed"

	var halves []string
	for _, c := range []struct {
		file, line string
		signal     syscall.Signal
		toGroup    bool // with the ssh that has the connection
		arrives    string
	}{
		{"partner/killed", slowSFTP, syscall.SIGKILL, false, "never"},
		{"partner/cut", slowSFTP, syscall.SIGKILL, true, "never"},
		{"partner/interrupted", strings.Replace(slowSFTP, "-b batch", "", 1) + " <batch", syscall.SIGINT, true, "always"},
		// It does not if ProFTPD sees the end of the control connection first.
		{"scanner/killed", slowFTP, syscall.SIGKILL, false, "mostly"},
	} {
		w.script("echo put large %s >batch", filepath.Base(c.file))
		client := w.launch(new(logBuffer), c.line)
		hidden := func() []string {
			found, err := filepath.Glob(w.path("inbox/*/.in.*"))
			succeed(w.t, err)
			return found
		}
		w.eventually(c.file+" is under way", func() error {
			for _, name := range hidden() {
				if info, err := os.Stat(name); err == nil && info.Size() > 0 {
					return nil
				}
			}
			return errors.New("no data yet")
		})

		pid := client.Pid
		if c.toGroup {
			pid = -pid
		}
		succeed(w.t, syscall.Kill(pid, c.signal))
		w.eventually("ProFTPD is done with "+c.file, func() error {
			if left := hidden(); len(left) > 0 {
				return fmt.Errorf("%q is left", left)
			}
			return nil
		})
		_, err := os.Stat(w.path("inbox", c.file))
		if err == nil {
			halves = append(halves, c.file)
		}
		if c.arrives == "never" && err == nil || c.arrives == "always" && err != nil {
			w.t.Errorf("half of %s should %s arrive: %v", c.file, c.arrives, err)
		}
	}
	w.wantArrivals(halves...)
}

package command

import (
	"fmt"
	"io/fs"
	"maps"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
)

// commandLine is shell for a script with the record of a terminal.
func (w *world) commandLine(record, script string, args ...string) Spec {
	w.Write(wake.FilesDir+"/record", record)
	spec := shell(script, args...)
	spec.Dir, spec.State, spec.Terminal = wake.FilesDir, "/state", &wake.Terminal{Record: "record"}
	return spec
}

func TestProcessIDsDifferAsOnAMachine(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	seen := map[string]bool{}
	for range 8 {
		seen[w.ok(shell("echo $$"))] = true
	}
	if len(seen) != 8 {
		t.Errorf("8 sandboxes have had the IDs %v", seen)
	}
	w.refused(shell("echo x >/proc/self/comm"))
}

func TestHabitsWorkAsOnAMachine(t *testing.T) {
	t.Parallel()
	const record = `at "~/" "/home/ada"` + "\n" + `mount "/mnt/files"` + "\n" + `link "~/mnt" "/"`
	for _, script := range []string{
		"exec 9>/var/lock/a; flock -n 9; flock -n /run/lock/a true || cat /in/a",
		"ionice -c3 cat /in/a",
		"d=$(mktemp -d /var/tmp/x.XXXX); cp /in/a $d; cat $d/a",
		"cat /mnt/files/in/a",
		"cat /home/ada/mnt/in/a",
		"mkfifo -m 600 ~/p; cat /in/a >~/p & cat ~/p; wait; rm ~/p; ls ~/p 2>&- || true",
		`perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new(Local => "s", Listen => 1);
			IO::Socket::UNIX->new(Peer => "s")->print("text"); print $s->accept->getline'`,
	} {
		w := newWorld(t, map[string]string{"/in/a": "text"})
		if got := w.ok(w.commandLine(record, script, "/in")); got != "text" {
			t.Errorf("%s\nprints %q", script, got)
		}
	}
}

// sharingHost lets calls share every file, and notes whether one was opened for reading.
type sharingHost struct {
	*testhost.Host
	takesTurn bool
}

func (*sharingHost) Appends(string) bool { return true }

func (h *sharingHost) OpenForProgram(p string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	h.takesTurn = h.takesTurn || flag&wake.OpenRead != 0
	return h.Host.Open(p, flag, perm)
}

func TestLockedAppendTakesItsTurnAsOnAMachine(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]bool{
		"echo b >>$1":                         false,
		"exec 9>>$1; flock 9; echo b >&9":     true,
		"flock /tmp/lock sh -c 'echo b' >>$1": true,
	} {
		w := newWorld(t, map[string]string{"/out/all": "a\n"})
		host := &sharingHost{Host: testhost.Of(w.Host)}
		w.call.Host = host
		w.ok(shell(script, "/out/all"))

		if got := w.Files()["/out/all"]; got != "a\nb\n" || host.takesTurn != want {
			t.Errorf("%s: the file has %q; takes its turn: %v", script, got, host.takesTurn)
		}
	}
}

func TestHiddenPathOfTheMachineFailsTheCall(t *testing.T) {
	t.Parallel()
	const record = `names "./names"` + "\n" + `machine "/srv/lab"` + "\n" + `machine "/opt/lab"` + "\n" + `machine "/var/tmp/x/lab"`
	for _, tt := range []struct{ record, script, want string }{
		{record, "cat /srv/other /opt/other /var/run/a /var/tmp/y /mnt/a; ls / /opt; rm /in/a", ""},
		{record, "[ -f /srv/lab/site.conf ]", "--with /srv/lab,"},
		{record, "cp /in/a /var/tmp/x/lab/", "--with /var/tmp/x/lab,"},
		{record, "mktemp -d /var/tmp/x.XXXX", "let it use /tmp"},
		{record, "echo /srv/*", "--with /srv,"},
		{"", "cat /srv/a", ""},
	} {
		w := newWorld(t, map[string]string{"/in/a": "text"})
		_, _, err := w.run(w.commandLine(tt.record, "set +e; "+tt.script+"; true", "/in"))
		if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v", tt.script, err)
		}
	}
}

func TestUninstalledProgramIsMissedAsOnAMachine(t *testing.T) {
	t.Parallel()
	for script, fails := range map[string]bool{
		"cat /in/a | only-there":                    true,
		"tar -I only-there -cf /tmp/a /in/a":        true,
		"echo a | xargs only-there":                 true,
		"exec 2>/dev/null; only-there":              true,
		"PATH=/usr/bin; only-there":                 true,
		"/usr/bin/only-there":                       true,
		"command -v only-there || echo without":     false,
		"nowhere; cat only-there":                   false,
		"echo 'error: cat: not found in table' >&2": false,
	} {
		w := newWorld(t, map[string]string{"/in/a": "text", wake.FilesDir + "/names": `programs "cat only-there"`})
		_, _, err := w.run(w.commandLine(`names "./names"`, "set +e; "+script+"; true", "/in"))
		if (err != nil) != fails || (fails && !strings.Contains(err.Error(), "could not start only-there")) {
			t.Errorf("%s: %v", script, err)
		}
	}
}

func TestMissingLibraryFailsTheCall(t *testing.T) {
	t.Parallel()
	for script, fails := range map[string]bool{
		"sed 's/libc[.]so/libq.so/' /bin/cat > /tmp/cat; chmod +x /tmp/cat; /tmp/cat /in/a | wc -l": true,
		"echo 'warning: shared libraries are disabled' >&2":                                         false,
	} {
		w := newWorld(t, map[string]string{"/in/a": "text"})
		_, _, err := w.run(w.commandLine("", "set +e; "+script+"; true", "/in"))
		if (err != nil) != fails || (fails && !strings.Contains(err.Error(), "libq.so")) {
			t.Errorf("%s: %v", script, err)
		}
	}
}

// accessHost notes the owners and groups that a command line has chosen.
type accessHost struct {
	*testhost.Host
	chosen map[string]string
}

func (h accessHost) SetAccess(p string, _ []string, change wake.Change) (bool, error) {
	for kind, id := range map[string]*uint32{" user": change.UID, " group": change.GID} {
		if id != nil {
			h.chosen[p+kind] = fmt.Sprint(*id)
		}
	}
	return true, nil
}

// As an ordinary user, the sandbox's namespace has none of these IDs.
func TestOwnersAreChosenAsOnAMachine(t *testing.T) {
	t.Parallel()
	w := newWorld(t, map[string]string{"/out/old": ""})
	host := accessHost{testhost.Of(w.Host), map[string]string{}}
	w.call.Host = host
	w.ok(w.commandLine("", `cd /out; mkdir d; touch a b c d/e; chgrp 11 /out/a; chown 12 a; chown -R 13:14 d
		perl -e 'open F, "b"; chown(-1, 15, *F, "c") == 2 or die $!'; cp -p old same
		if chgrp 16 none 2>/dev/null; then exit 1; fi`, "/out"))

	want := map[string]string{
		"/out/a group": "11", "/out/a user": "12", "/out/b group": "15", "/out/c group": "15",
		"/out/d user": "13", "/out/d group": "14", "/out/d/e user": "13", "/out/d/e group": "14",
	}
	if !maps.Equal(host.chosen, want) {
		t.Errorf("the host was asked for %v", host.chosen)
	}
}

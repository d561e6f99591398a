package wakerclone

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const password = "the password"

// world has an rclone that fails with the given standard error.
func world(t *testing.T, stderr string) (*waketest.World, Server) {
	w := waketest.New(t, nil)
	w.Host.Secrets = map[string]string{"pass": password}
	w.Host.Run = func(cmd *wake.Cmd) int {
		if slices.ContainsFunc(cmd.Args, func(a string) bool { return strings.Contains(a, password) }) {
			t.Errorf("the password is in %q", cmd.Args)
		}
		if cmd.Args[1] == "obscure" {
			_, _ = io.Copy(cmd.Stdout, cmd.Stdin) // both are in memory
			return 0
		}
		if cmd.Args[1] == "help" {
			fmt.Fprintln(cmd.Stdout, "- Config:      known_hosts_file")
			return 0
		}
		fmt.Fprintln(cmd.Stderr, stderr)
		return 1
	}
	return w, Server{Kind: "webdav", Address: "nas:443", User: "lab", Secret: "pass", State: "/state"}
}

func TestCausesOfFailures(t *testing.T) {
	for message, want := range map[string]cause{
		"couldn't connect SSH: dial tcp 10.0.0.1:22: connect: connection refused":           causeOutage,
		"couldn't connect SSH: ssh: handshake failed: EOF":                                  causeOutage,
		"couldn't list files: 503 Service Unavailable":                                      causeOutage,
		"ssh: handshake failed: ssh: unable to authenticate, attempted methods [none]":      causeRefusal,
		"couldn't connect SMB: response error: The attempted logon is invalid.":             causeRefusal,
		"couldn't list files: 401 Unauthorized":                                             causeRefusal,
		"read metadata failed: 403 Forbidden":                                               causeLogin,
		"couldn't connect SMB: permission denied":                                           causeLogin,
		"error listing: permission denied":                                                  causeDenied,
		"error listing: directory not found":                                                causeMissing,
		"couldn't initialize SMB: response error: {Network Name Not Found} The share name…": causeOther,
	} {
		w, server := world(t, "2026/01/02 03:04:05 "+message)
		_, err := (&Remote{c: w.Context, server: server}).List("in")
		if e, ok := errors.AsType[*serverError](err); !ok || e.cause != want {
			t.Errorf("%s: %#v, want cause %d", message, err, want)
		}
	}
}

func TestUnknownCertificateHasAdvice(t *testing.T) {
	w, server := world(t, `Propfind "https://nas/in": x509: certificate signed by unknown authority`)
	_, err := (&Remote{c: w.Context, server: server}).List("in")
	if err == nil || !strings.Contains(err.Error(), "update-ca-certificates") {
		t.Error(err)
	}
}

func TestOnlyConfirmedFilesCount(t *testing.T) {
	w, server := world(t, `{"level":"info","msg":"Copied (new)","object":"good"}
{"level":"error","msg":"Failed to copy: open in/EOF: permission denied","object":"EOF"}
{"level":"error","msg":"Attempt 1/1 failed with 1 errors and: open in/EOF: permission denied"}`)
	failed, err := (&Remote{c: w.Context, server: server}).Download("in", []string{"good", "EOF", "silent", "../up"}, "/out")
	if err != nil || len(failed) != 3 || failed["good"] != nil || failed["silent"] != ErrPassedOver {
		t.Errorf("%v, %v", failed, err)
	}
}

func TestOnlyAStallEndsACommand(t *testing.T) {
	now := waketest.Time
	o := &output{now: func() time.Time { return now }, limit: time.Minute, advanced: now}
	for i, step := range []struct {
		line string
		want error
	}{
		{`{"stats":{"bytes":1}}`, nil},
		{`{"stats":{"bytes":2}}`, nil},
		{`{"msg":"Copied"}`, nil},
		{`{"stats":{"bytes":2,"elapsedTime":160}}`, nil},
		{`{"stats":{"bytes":2,"elapsedTime":200}}`, errStalled},
	} {
		now = now.Add(40 * time.Second)
		if _, err := o.writeStderr([]byte(step.line + "\n")); err != step.want {
			t.Errorf("line %d: %v", i, err)
		}
	}
}

func TestNames(t *testing.T) {
	for name, isValid := range map[string]bool{
		"a/b c.csv": true, "会議：1": true, "10:30.csv": false, `a\..\b`: false, "a/../b": false, "a\nb": false, "\xff": false,
	} {
		if err := (Server{Kind: "smb"}).CheckName(name); (err == nil) != isValid {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func list(r *Remote) error {
	_, err := r.List("in")
	return err
}

func TestProblemLastsUntilTheServerWorks(t *testing.T) {
	for message, steps := range map[string]int{"401 Unauthorized": 1, "directory not found": 0, "port 4711 is odd": 0} {
		w, server := world(t, message)
		_ = server.Run(w.Context, w.Event(wake.Every, ""), list) // it succeeds only to record a refusal
		w.Host.OwnProblems = nil                                 // as for a new version
		err := server.Run(w.Context, w.Event(wake.Every, ""), list)
		if _, waits := errors.AsType[*wake.RetryError](err); !waits || w.Host.Steps != steps ||
			w.Host.OwnProblems["server"] != err.Error() {
			t.Errorf("%s: %v, after %d steps, with the problems %q", message, err, w.Host.Steps, w.Host.OwnProblems)
		}

		server.User = "another"
		w.Host.Run = func(cmd *wake.Cmd) int {
			fmt.Fprint(cmd.Stdout, "[]")
			return 0
		}
		if err := server.Run(w.Context, w.Event(wake.Every, ""), list); err != nil || len(w.Host.OwnProblems) > 0 {
			t.Errorf("%s: in the end %v, with the problems %q", message, err, w.Host.OwnProblems)
		}
	}
}

// The dead letter of such a file goes away only if a later content of it succeeds.
func TestProblemFileOfAnEarlierRelease(t *testing.T) {
	const file = "/state/problems/server-00112233"
	w, server := world(t, "")
	w.Write(file, "the login is refused")

	if err := server.Run(w.Context, w.Event(wake.Every, ""), nil); err != nil || w.Host.Steps != 1 || w.Read(file) != "" {
		t.Errorf("the first call gives %v, and leaves %q after %d steps", err, w.Files(), w.Host.Steps)
	}
	if err := server.Run(w.Context, w.Arrive(file), nil); err != nil || w.Exists(file) {
		t.Errorf("its arrival gives %v, and leaves %q", err, w.Files())
	}
}

func TestCommandThatNeverBeginsEndsEarly(t *testing.T) {
	for first, want := range map[string]error{`{"stats":{}}`: errNotBegun, `{"stats":{"bytes":1}}`: nil} {
		now := waketest.Time
		o := &output{now: func() time.Time { return now }, limit: time.Hour, toBegin: timeToAsk(3), advanced: now}
		o.addLine([]byte(first))
		now = now.Add(time.Minute)
		if _, err := o.writeStderr([]byte(first + "\n")); err != want {
			t.Errorf("%s: %v", first, err)
		}
	}
}

func TestOldRcloneDoesNotLogInBySFTP(t *testing.T) {
	for help, logsIn := range map[string]bool{"- Config:      host": false, "- Config:      known_hosts_file": true} {
		w, server := world(t, "")
		server.Kind, server.HostKey = "sftp", "ssh-ed25519 AAAAC3Nz"
		var commands []string
		w.Host.Run = func(cmd *wake.Cmd) int {
			commands = append(commands, cmd.Args[1])
			if cmd.Args[1] == "help" {
				fmt.Fprintln(cmd.Stdout, help)
			}
			return 0
		}

		err := server.Run(w.Context, w.Event(wake.Every, ""), list)
		isRefused := strings.Contains(w.Host.OwnProblems["server"], "too old to check host keys")
		if slices.Contains(commands, "lsjson") != logsIn || isRefused == logsIn {
			t.Errorf("%s: it has run %q, and returned %v", help, commands, err)
		}
	}
}

func TestBrokenDownloadCostsItsFileIfTheServerResponds(t *testing.T) {
	const broken = `{"level":"error","msg":"Failed to copy: unexpected EOF","object":"damaged"}`
	for _, isUp := range []bool{true, false} {
		w, server := world(t, "")
		w.Host.Run = func(cmd *wake.Cmd) int {
			switch {
			case cmd.Args[1] == "copy":
				fmt.Fprintln(cmd.Stderr, broken+"\n"+`{"level":"info","msg":"Copied (new)","object":"good"}`)
			case cmd.Args[1] == "lsjson" && !isUp:
				fmt.Fprintln(cmd.Stderr, "connection refused")
			default:
				return 0
			}
			return 1
		}

		failed, err := (&Remote{c: w.Context, server: server}).Download("data/in", []string{"damaged", "good"}, "/out")
		if (err == nil) != isUp || isUp && (len(failed) != 1 || !strings.Contains(fmt.Sprint(failed["damaged"]), "EOF")) {
			t.Errorf("the server is up: %v; the result is %v, %v", isUp, failed, err)
		}
	}
}

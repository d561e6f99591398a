package wakerclone

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
)

func TestFailedLoginIsNotRepeatedWhateverItsText(t *testing.T) {
	const calls = 6
	for _, tt := range []struct {
		message string
		isDown  bool
		want    int
	}{
		{"ssh: handshake failed: ssh: disconnect, reason 2: Too many authentication failures", false, 1},
		{"ssh: handshake failed: ssh: disconnect, reason 11: Zugang verweigert", false, 2},
		{"ssh: handshake failed: EOF", false, 2},
		{"ssh: handshake failed: EOF", true, calls},
	} {
		w, server := world(t, tt.message)
		server.Kind = "sftp"
		server.HostKey = "ssh-ed25519 AAAAC3"
		fail := w.Host.Run
		logins := 0
		w.Host.Run = func(cmd *wake.Cmd) int {
			if cmd.Args[1] == "lsjson" {
				logins++
			} else if cmd.Args[1] == "lsf" && !tt.isDown {
				fmt.Fprintln(cmd.Stderr, "ssh: handshake failed: knownhosts: key is unknown")
			}
			return fail(cmd)
		}

		for range calls {
			_ = server.Run(w.Context, w.Event(wake.Every, ""), list) // it fails unless it records something
		}
		if logins != tt.want {
			t.Errorf("%+v: %d logins", tt, logins)
		}
	}
}

func TestKeyWithPassword(t *testing.T) {
	const key = "-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl\n-----END OPENSSH PRIVATE KEY-----"
	for secret, want := range map[string]string{key + "\n": "", key + "\n" + password + "\n": password} {
		w, server := world(t, "")
		server.Kind = "sftp"
		server.HostKey = "ssh-ed25519 AAAAC3"
		w.Host.Secrets["pass"] = secret
		options, err := server.options(w.Context)
		if err != nil || options["pass"] != want || !strings.HasSuffix(options["key_pem"], `KEY-----\n`) {
			t.Errorf("%q, %v", options, err)
		}
	}
}

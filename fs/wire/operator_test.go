package wire

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestWhoIsAnOperator(t *testing.T) {
	pid := int32(os.Getpid())
	uid := uint32(os.Geteuid())
	for _, tt := range []struct {
		who  string
		cred *unix.Ucred
		want bool
	}{
		{"root", &unix.Ucred{Pid: pid + 1}, true},
		{"the server's user", &unix.Ucred{Pid: pid + 1, Uid: uid}, true},
		{"another user", &unix.Ucred{Pid: pid + 1, Uid: uid + 1}, false},
		{"the console", &unix.Ucred{Pid: pid, Uid: uid}, false},
		{"a peer on the network", nil, false},
	} {
		if got := FromOperator(&callContext{conn: &serverConn{cred: tt.cred}}); got != tt.want {
			t.Errorf("%s: got %v", tt.who, got)
		}
	}
}

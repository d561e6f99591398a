package cli

import (
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestAdviceOnSocket(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{syscall.EOPNOTSUPP: true, syscall.EADDRINUSE: false} {
		err := adviseOnSocket(&net.OpError{Op: "listen", Net: "unix", Err: os.NewSyscallError("bind", errno)})
		if strings.Contains(err.Error(), "give --data") != want {
			t.Error(err)
		}
	}
}

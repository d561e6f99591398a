package mount

import (
	"fmt"
	"strings"
	"testing"
)

func TestWhyBrokenOff(t *testing.T) {
	const exitingAndSignaled = 0x404
	for _, tt := range []struct {
		program string
		status  int
		want    string
	}{
		{"go) 1 (", 0, ""},
		{"grep", 1 << 8, ""},
		{"scp", 0, ""},
		{"scp", 1 << 8, `"scp" exited with code 1 before it closed the file`},
		{"diff", 1 << 8, ""},
		{"cmp", 1 << 8, ""},
		{"egrep", 1 << 8, ""},
		{"zgrep", 1 << 8, ""},
		{"xzdiff", 1 << 8, ""},
		{"grep", 2 << 8, `"grep" exited with code 2 before it closed the file`},
		{"grep", 9, `"grep" was ended by SIGKILL`},
		{"diffusion", 1 << 8, `"diffusion" exited with code 1 before it closed the file`},
		{"", 255 << 8, "its writer exited with code 255 before it closed the file"},
		{"", 9, "its writer was ended by SIGKILL"},
		{"cp", 2, `"cp" was ended by SIGINT`},
		{"core", 0x80 | 11, `"core" was ended by SIGSEGV`},
		{"java", 143 << 8, `"java" was ended by SIGTERM`},
		{"sftp-server", 0, "the SFTP connection ended with the file open"},
	} {
		stat := fmt.Appendf(nil, "7 (%s) S 1 7 7 0 -1 %d %s%d\n",
			tt.program, exitingAndSignaled, strings.Repeat("9 ", 42), tt.status)

		e, ok := parseExit(stat)
		if got := whyBrokenOff(tt.program, e); got != tt.want || !ok {
			t.Errorf("%s: got %q, %v; want %q", stat, got, ok, tt.want)
		}
	}
}

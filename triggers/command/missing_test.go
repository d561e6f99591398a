package command

import (
	"strings"
	"testing"
)

func TestAdvice(t *testing.T) {
	for failure, want := range map[string]string{
		"/usr/bin/chromium: 77: .: cannot open /etc/chromium.d/*: No such file": "/etc/chromium.d",
		"[Errno 2] No such file or directory: '/opt/models/a.bin'":              "/opt/models/a.bin",
		"Can't open /var/lib/clamav. / giving up":                               "/var/lib/clamav",
		"reading /etc/tool.conf / /in/a: No such file or directory":             "",
		"/in/etc/a: No such file or directory":                                  "",
		"/etc/passwd/a: not found":                                              "",
	} {
		p := Policy{paths: []string{"/etc/passwd"}}
		_, rest, _ := strings.Cut(p.Advice(failure, new(Spec)), "//wake:allow path ")
		if got, _, _ := strings.Cut(rest, ","); got != want {
			t.Errorf("%s: the advice names %q, want %q", failure, got, want)
		}
	}
}

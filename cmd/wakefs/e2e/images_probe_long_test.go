//go:build images

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// twinProbe prints one line for each mount, device, limit and ID of a container. It leaves out the
// volumes, the sizes of memory file systems, and whether programs could run from an empty mask.
const twinProbe = `
	awk '$5 !~ /^\/case/ {
		for (i = 7; $i != "-"; i++);
		flags = ""; n = split($6, all, ",")
		for (j = 1; j <= n; j++) if (all[j] ~ /^(ro|noexec)$/ && flags $(i+1) != " rotmpfs") flags = flags " " all[j]
		print "mount", $5, ($4 == "/null" ? "null" : $5 ~ /^\/(dev\/(null|zero|full|tty|u?random)|etc\/.*)$/ ? "file" : $(i+1) flags)
	}' /proc/self/mountinfo | sort -u
	for f in /dev/* /dev/pts/*; do stat -c 'device %N %F %a %t:%T' "$f"; done
	sed '1d; s/  */ /g; s/^/limit /' /proc/self/limits
	grep -E '^(Uid|Gid|Groups|Cap...|NoNewPrivs|Seccomp|Umask|SigBlk|SigIgn):' /proc/self/status | sed 's/\s\s*/ /g; s/^/status /'
	stat -c 'owner %n %u:%g %a' / /etc/shadow /home/app /usr/bin/passwd /tmp
	echo "user $(gosu app id)"
	touch /tmp/f; chown 5:6 /tmp/f; stat -c 'user chown %u:%g' /tmp/f
	echo "network $(ls /sys/class/net)"
	echo "low ports $(cat /proc/sys/net/ipv4/ip_unprivileged_port_start)"
	echo "terminal $(script -qc tty /dev/null)"
	echo "output $(: >/proc/1/fd/1 && : >/proc/1/fd/2 && echo open)"`

// A deviation is a kind of line of twinProbe that may differ.
type deviation struct {
	row   string // in the table of docs/IMAGES.md; empty if podman is the one that differs from Docker
	lines string // a regular expression
	user  string // the only node for which it holds, or ""
}

var twinDeviations = []deviation{
	{row: "one user", lines: `user |owner /(etc|home)/`, user: "nobody"},
	{row: "setuid bits", lines: `status NoNewPrivs|owner /usr/bin/passwd `},
	{row: "/proc", lines: `mount /proc(/(bus|fs|irq|sys|sysrq-trigger))? proc |mount /proc/(cmdline|1/fd) `},
	{row: "/sys", lines: `mount /sys/fs/cgroup`},
	{row: "limits", lines: `limit Max (core file size|processes|open files) `},
	{row: "other files", lines: `mount /etc/(hosts|hostname|resolv.conf) `},

	// In these, wakefs follows moby's source.
	{lines: `mount (/run/.containerenv|/dev tmpfs|/proc/interrupts|/sys/dev/block|/sys/devices/.*(powercap|thermal_throttle)|/sys/fs/selinux)`},
	{lines: `device '/dev/core'|status Groups|owner / |low ports`},
}

// withoutDeviations removes the lines that may differ from a report of twinProbe.
func withoutDeviations(t *testing.T, report twinFile, user string) twinFile {
	manual, err := os.ReadFile("../../../docs/IMAGES.md")
	checkTwin(t, err)

	for _, d := range twinDeviations {
		if d.row != "" && !strings.Contains(string(manual), "\n| "+d.row+" |") {
			t.Errorf("the table in docs/IMAGES.md has no row %q", d.row)
		}
		if d.user == "" || d.user == user {
			report.text = regexp.MustCompile(`(?m)^(?:`+d.lines+`).*\n`).ReplaceAllString(report.text, "")
		}
	}
	return report
}
